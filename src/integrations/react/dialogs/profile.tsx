/**
 * The dialog about the user herself, across all her groups. She can set her name, show the *device
 * link* that brings her groups to another device of hers, and start a *lockout*, which shuts a lost
 * phone out of them (`lockout.tsx`).
 */
/** @jsxImportSource react */
import { useState, type ReactNode } from 'react'
import { useGroups } from '../use-groups.ts'
import { ConfirmChange, type Change } from './confirm.tsx'
import { ActionButton, Dialog } from './controls.tsx'
import { Link } from './link.tsx'
import { LockoutCode } from './lockout.tsx'
import { NameForm } from './name-form.tsx'
import { useDialogs, type Closable } from './provider.tsx'

type ProfileProps = Closable & { readonly onWarning: (text: string) => void }

/**
 * Sets the user's name, shows her device link, and locks a lost phone out. `onWarning` gets a
 * sentence that names the groups that the lost phone could not be locked out of. Show it to the
 * user.
 *
 * @example const dialog = <ProfileDialog onWarning={alert} onClose={close} />
 */
export function ProfileDialog({ onWarning, onClose }: ProfileProps): ReactNode {
  const { groups, page, words, icons } = useDialogs()
  const all = useGroups(groups) ?? []
  const [link, setLink] = useState<string>()
  const [isConfirmingLockout, setConfirmingLockout] = useState(false)
  const [outcome, setOutcome] = useState<string>()
  const showLink = () => groups.people.deviceLink(page).then(setLink)
  const lockOut: Change = async options => {
    // `unlockable` has the ids of the groups that the phone can *not* be locked out of. A group
    // that only an app in another folder shows is not in `all`, and needs the warning too.
    const { unlockable, unreadRelays } = await groups.people.lockOut(options)
    const stillOpenToPhone = unlockable.map(id => all.find(each => each.id === id) ?? { name: '' })
    if (stillOpenToPhone.length > 0)
      onWarning(words.notLockedOut(stillOpenToPhone.map(words.groupName)))
    setOutcome(unreadRelays ? `${words.mayHaveMissed} ${words.lockedOut}` : words.lockedOut)
  }
  if (isConfirmingLockout)
    return (
      <ConfirmChange
        question={words.askLockOut}
        change={lockOut}
        onClose={() => setConfirmingLockout(false)}
      />
    )
  if (link)
    return (
      <Dialog key='link' title={words.linkDevice} onClose={onClose}>
        <Link link={link} />
        <p>{words.aboutDeviceLink}</p>
        <p className='banner'>{words.deviceLinkWarning}</p>
      </Dialog>
    )
  return (
    <Dialog title={words.you} onClose={onClose}>
      <NameForm onDone={onClose} />
      <p>{words.aboutName}</p>
      <ActionButton action={showLink}>
        {icons.link} {words.linkDevice}
      </ActionButton>
      <button className='danger' onClick={() => setConfirmingLockout(true)}>
        {words.lostPhone}
      </button>
      {outcome && <p role='status'>{outcome}</p>}
      {all.map(group => (
        <LockoutCode key={group.id} group={group} />
      ))}
    </Dialog>
  )
}
