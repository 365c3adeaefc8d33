/**
 * The dialog that shares a group by its own links, one for editing and one for viewing. Anybody who
 * has such a link can use it, so the only way to take it back is to replace it. The dialog offers
 * that too, asks first, and then shows the new link.
 */
/** @jsxImportSource react */
import { useState, type ReactNode } from 'react'
import { useLinkReplacement } from '../use-group-changes.ts'
import { useShareLinks } from '../use-links.ts'
import { Confirm } from './confirm.tsx'
import { Choice, Dialog } from './controls.tsx'
import { Link } from './link.tsx'
import { useDialogs, type Closable, type GroupProps } from './provider.tsx'

/**
 * Shows the group's links for editing and for viewing, and replaces them after a question.
 *
 * @example const dialog = <ShareDialog group={group} peer={peer} onClose={close} />
 */
export function ShareDialog({ group, peer, onClose }: GroupProps & Closable): ReactNode {
  const { page, words } = useDialogs()
  const { edit, view, isWithdrawn } = useShareLinks(group, peer, page)
  const [access, setAccess] = useState<'edit' | 'view'>(edit ? 'edit' : 'view')
  const [step, setStep] = useState<'sharing' | 'replacing' | 'replaced'>('sharing')
  const askToReplace = () => setStep('replacing')
  if (step === 'replacing')
    return (
      <Replace group={group} peer={peer} onClose={onClose} onDone={() => setStep('replaced')} />
    )
  // Somebody has replaced the group's link, and this device has not got the new one. The links that
  // it could show no longer work.
  if (isWithdrawn && step === 'sharing')
    return (
      <Dialog key='withdrawn' title={words.linkWithdrawn} onClose={onClose}>
        <p>{group.isRemoved ? words.aboutRemoval : words.aboutWithdrawnLink}</p>
        {edit && (
          <button className='danger' onClick={askToReplace}>
            {words.nobodyHasLink}
          </button>
        )}
      </Dialog>
    )
  // The last button says "Replace the link" to the group's owner, and to everybody if the group has
  // no owner (its link has no `roster`). To anybody else it says "Owner gone?". Both lead
  // to the question before a replacement.
  return (
    <Dialog title={words.share(words.groupName(group))} onClose={onClose}>
      {step === 'replaced' && <p className='banner'>{words.isNewLink}</p>}
      {edit && <Choice labels={words.linkRights} value={access} onChange={setAccess} />}
      <Link link={access === 'edit' && edit ? edit : view} />
      <p>
        {words.aboutLink(access)} {words.aboutOwnDevice}
      </p>
      {edit && (
        <button className='plain aside' onClick={askToReplace}>
          {group.isOwner || group.invite.roster === undefined ? words.replaceLink : words.ownerGone}
        </button>
      )}
    </Dialog>
  )
}

type ReplaceProps = GroupProps & Closable & { readonly onDone: () => void }

/** The question before a replacement. Its text says who will get the new link. */
function Replace({ group, peer, ...handlers }: ReplaceProps): ReactNode {
  const { groups, words } = useDialogs()
  const { effect, ...call } = useLinkReplacement(groups, group, peer)
  return <Confirm question={words.askReplace[effect]} {...call} {...handlers} />
}
