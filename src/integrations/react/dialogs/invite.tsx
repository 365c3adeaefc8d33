/**
 * The dialog in which an owner invites one person. It has two steps: she chooses a role and types
 * the person's name, and then gets a link to send, which works once.
 */
/** @jsxImportSource react */
import { useState, type ReactNode } from 'react'
import { isStoreError } from '../../../dynamo/core/errors.ts'
import type { Group } from '../../../groups/api/groups.ts'
import type { Role } from '../../../groups/api/people.ts'
import { ActionButton, Choice, Dialog, TextForm } from './controls.tsx'
import { Link } from './link.tsx'
import { nameLengthMax } from './name-form.tsx'
import { useDialogs, type Closable } from './provider.tsx'

/**
 * Lets an owner invite one person with a role, and shows the invitation's link.
 *
 * @example const dialog = <InviteDialog group={group} onClose={close} />
 */
export function InviteDialog({ group, onClose }: Closable & { readonly group: Group }): ReactNode {
  const { groups, page, words } = useDialogs()
  const [role, setRole] = useState<Role>('member')
  // `invited` is set when the form is submitted, and gets its `link` once the invitation is made.
  const [invited, setInvited] = useState<{ name: string; link?: string }>()
  // Is set if the group must first get a new link, which the owner has to confirm.
  const [askedFor, setAskedFor] = useState<string>()
  const invite = async (name: string, force = false) => {
    setInvited({ name })
    try {
      const { link } = await groups.people.invite(group.id, { name, role, page, force })
      setInvited({ name, link })
    } catch (error) {
      setInvited(undefined)
      if (force || !isStoreError(error) || error.details['needsForce'] !== true) throw error
      setAskedFor(name)
    }
  }
  // The `key` makes React mount a new `Dialog` for the second step, instead of reusing the first.
  if (invited?.link)
    return (
      <Dialog key='link' title={words.sendTo(invited.name)} onClose={onClose}>
        <Link link={invited.link} />
        <p>{words.aboutInvitation}</p>
        {role === 'owner' && <p>{words.aboutInvitedOwner}</p>}
      </Dialog>
    )
  if (askedFor !== undefined)
    return (
      <Dialog key='ask' title={words.askLinkToInvite.title} onClose={onClose}>
        <p>{words.askLinkToInvite.text}</p>
        <ActionButton className='primary danger' action={() => invite(askedFor, true)}>
          {words.askLinkToInvite.action}
        </ActionButton>
      </Dialog>
    )
  return (
    <Dialog title={words.inviteTo(words.groupName(group))} onClose={onClose}>
      <Choice labels={words.roles} value={role} onChange={setRole} />
      <p role='status'>{invited ? words.inviting(invited.name) : words.rights[role]}</p>
      <TextForm
        label={words.theirName}
        action={words.getLink}
        maxLength={nameLengthMax}
        onSubmit={invite}
      />
    </Dialog>
  )
}
