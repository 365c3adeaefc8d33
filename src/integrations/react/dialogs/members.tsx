/**
 * The dialog that lists a group's members. An owner also sees the open invitations, and has
 * controls for each member. Before she changes a role, removes a member or hands the group over,
 * the list is replaced by a request to confirm (`confirm.tsx`).
 */
/** @jsxImportSource react */
import { useState, type ReactNode } from 'react'
import type { Invitation, Person, Role } from '../../../groups/api/people.ts'
import { useOwnName, usePeople } from '../use-groups.ts'
import { ConfirmChange, type Change } from './confirm.tsx'
import { ActionButton, Dialog, focusDialog } from './controls.tsx'
import { NameForm } from './name-form.tsx'
import { useDialogs, type Closable, type GroupProps } from './provider.tsx'
import type { Question } from './words.ts'

/**
 * Lists the members, and asks a user without a name for one. An owner also changes roles, removes
 * people, withdraws invitations, and hands the group over.
 *
 * @example const dialog = <MembersDialog group={group} peer={peer} onClose={close} />
 */
export function MembersDialog({ group, peer, onClose }: GroupProps & Closable): ReactNode {
  const { groups, words, Avatar } = useDialogs()
  const { members = [], invitations = [] } = usePeople(groups, peer) ?? {}
  const needsName = useOwnName(groups) === '' && !group.isReadOnly
  const [asked, setAsked] = useState<{ question: Question; change: Change }>()
  const [isHandingOver, setHandingOver] = useState(false)
  if (asked) return <ConfirmChange {...asked} onClose={() => setAsked(undefined)} />
  const ask = (question: Question, change: Change) => setAsked({ question, change })
  const controlsOf = (person: Person) => {
    const role = person.role ?? 'member'
    // A group keeps at least one owner, so the last one has no controls.
    const isOnlyOwner = person.isOwner && !members.some(each => each !== person && each.isOwner)
    if (!group.isOwner || isOnlyOwner) return <span className='badge'>{words.roles[role]}</span>
    return <Controls {...{ groupId: group.id, person, role, isHandingOver, ask }} />
  }
  return (
    <Dialog title={words.members} onClose={onClose}>
      {needsName && <NameForm onDone={focusDialog} />}
      <ul className='people'>
        {members.map(person => (
          <li key={person.id} className='row'>
            {Avatar && <Avatar name={person.name} />}
            <strong className='grow'>
              {person.isSelf ? words.self(words.personName(person)) : words.personName(person)}
            </strong>
            {controlsOf(person)}
          </li>
        ))}
        {/* Only an owner's page finds out whether an invited person has joined. */}
        {group.isOwner &&
          invitations.map(each => <Invited key={each.id} groupId={group.id} invitation={each} />)}
      </ul>
      {/* `roster` is the id of the owners' key. A link without it has no owner. */}
      {group.invite.roster === undefined && <p>{words.hasNoOwner}</p>}
      {group.isOwner && members.length > 1 && (
        <button className='plain aside' onClick={() => setHandingOver(!isHandingOver)}>
          {isHandingOver ? words.stayOwner : words.handOver}
        </button>
      )}
    </Dialog>
  )
}

interface ControlsProps {
  readonly groupId: string
  readonly person: Person
  readonly role: Role
  readonly isHandingOver: boolean
  readonly ask: (question: Question, change: Change) => void
}

/**
 * A member's role and a button that removes her. During a handover, a button that makes her the
 * owner.
 */
function Controls({ groupId, person, role, isHandingOver, ask }: ControlsProps): ReactNode {
  const { groups, words, icons } = useDialogs()
  const name = words.personName(person)
  const [removal, handover] = [words.askRemove(name), words.askHandOver(name)]
  const remove = () => ask(removal, options => groups.people.remove(groupId, person.id, options))
  const handOver = () =>
    ask(handover, options => groups.people.handOver(groupId, person.id, options))
  const setRole = (next: Role) =>
    ask(words.askSetRole(name, words.rights[next]), options =>
      groups.people.setRole(groupId, person.id, next, options)
    )
  if (isHandingOver && !person.isSelf)
    return (
      <button className='plain' aria-label={`${handover.action} ${name}`} onClick={handOver}>
        {handover.action}
      </button>
    )
  return (
    <>
      <select
        aria-label={words.roleOf(name)}
        value={role}
        onChange={({ target }) => setRole(target.value as Role)}
      >
        {Object.entries(words.roles).map(([value, label]) => (
          <option key={value} value={value} disabled={person.isSelf && value === 'viewer'}>
            {label}
          </option>
        ))}
      </select>
      {!person.isSelf && (
        <button className='icon' aria-label={`${removal.action} ${name}`} onClick={remove}>
          {icons.close}
        </button>
      )}
    </>
  )
}

/** The row of a person who is invited, and has not opened her link yet. */
function Invited({ groupId, invitation }: { groupId: string; invitation: Invitation }): ReactNode {
  const { groups, words, Avatar } = useDialogs()
  const { id, name, role, expiresAtMs } = invitation
  const withdraw = () => groups.people.withdraw(groupId, id).then(focusDialog)
  return (
    <li className='row invited'>
      {Avatar && <Avatar name={name} />}
      <span className='grow'>
        <strong>{name}</strong>
        <small>{expiresAtMs < Date.now() ? words.invitationExpired : words.invitedAs(role)}</small>
      </span>
      <ActionButton className='plain' aria-label={`${words.withdraw} ${name}`} action={withdraw}>
        {words.withdraw}
      </ActionButton>
    </li>
  )
}
