/**
 * The banners of a *lockout*, by which a user shuts her lost phone out of her groups.
 *
 * In a group that she does not own, an owner has to confirm it. But whoever has found Ben's phone
 * can ask for a lockout in his name too, to shut Ben himself out. So each request has a code. Ben
 * reads his to the owner Ada, as in a call, and she confirms only the request that shows this code.
 */
/** @jsxImportSource react */
import { useState, type ReactNode } from 'react'
import type { Group } from '../../../groups/api/groups.ts'
import type { Lockout } from '../../../groups/api/people.ts'
import { usePeople } from '../use-groups.ts'
import { ConfirmChange } from './confirm.tsx'
import { useDialogs, type GroupProps } from './provider.tsx'

/**
 * Shows the user's code while her lockout waits, and lets an owner confirm the requests of others.
 * Whoever has the lost phone can ask for a lockout too, and only the code tells the user's request
 * from the finder's.
 *
 * @example const banners = <LockoutBanners group={group} peer={peer} />
 */
export function LockoutBanners({ group, peer }: GroupProps): ReactNode {
  const { groups, words } = useDialogs()
  const { lockouts = [], personOf } = usePeople(groups, peer) ?? {}
  const [chosen, choose] = useState<Lockout>()
  const whoAsks = ({ personId }: Lockout) =>
    words.personName(personOf?.(personId) ?? { id: personId })
  // Two requests in one person's name: one of them may come from the lost phone.
  const isDisputed = ({ id, personId }: Lockout) =>
    lockouts.some(other => other.personId === personId && other.id !== id)
  return (
    <>
      <LockoutCode group={group} />
      {lockouts.map(request => (
        <div key={request.id} className='banner'>
          <strong>{words.hasLostPhone(whoAsks(request))}</strong>
          {isDisputed(request) && ` ${words.lockoutDisputed}`} {words.compareCode}{' '}
          <code>{request.code}</code>
          <button onClick={() => choose(request)}>{words.isSameCode}</button>
        </div>
      ))}
      {chosen && (
        <ConfirmChange
          question={words.askConfirmLockout(whoAsks(chosen))}
          code={chosen.code}
          change={options => groups.people.confirmLockout(group.id, chosen.id, options)}
          onClose={() => choose(undefined)}
        />
      )}
    </>
  )
}

/**
 * Shows the user her code until an owner has confirmed her request. Until then, the lost phone
 * keeps its access. It also says what to do if the lockout cannot work in this group.
 */
export function LockoutCode({ group }: { readonly group: Group }): ReactNode {
  const { words } = useDialogs()
  const name = words.groupName(group)
  return (
    <>
      {group.keepsLostDevice && <p className='banner'>{words.keepsLostPhone(name)}</p>}
      {group.lockoutCode !== undefined && group.isOwner && (
        <p className='banner'>{words.lockoutWaits(name)}</p>
      )}
      {group.lockoutCode !== undefined && !group.isOwner && (
        <p className='banner'>
          {words.tellCode(name)} <code>{group.lockoutCode}</code>
        </p>
      )}
    </>
  )
}
