/**
 * The screen that a user sees when she opens a link: a group's link, a personal invitation, or a
 * *device link*, which brings her groups to another device of hers. `useLinkOpening` does the work,
 * and this file only draws its three states: opening, a question, or an error.
 */
/** @jsxImportSource react */
import type { ReactNode } from 'react'
import { isStoreError } from '../../../dynamo/core/errors.ts'
import type { Group } from '../../../groups/api/groups.ts'
import { unhidden } from '../page-link.ts'
import { useLinkOpening } from '../use-links.ts'
import { CopyButton } from './copy-button.tsx'
import { useDialogs } from './provider.tsx'

interface LinkOpenerProps {
  readonly link: string
  readonly home: string
  readonly onDone: (group: Group | undefined) => void
}

/**
 * The screen of `useLinkOpening`, with its questions and errors. After an error, it links to the
 * address `home`. Replace the page's address in `onDone`, so that the page leaves the link.
 *
 * @example const screen = <LinkOpener link={location.href} home='#/' onDone={opened => location.replace(`#/${opened?.id ?? ''}`)} />
 */
export function LinkOpener({ link, home, onDone }: LinkOpenerProps): ReactNode {
  const { groups, words, icons } = useDialogs()
  // `answer` takes the user's yes or no. After an error, `answer(true)` tries again. If the link
  // claims to be the new link of one of her groups, `replaced` is that group.
  const { question, replaced, error, answer } = useLinkOpening(groups, link, onDone)
  // A link that is damaged, used or withdrawn stays that way, so it gets no "Try again".
  const isFinal = isStoreError(error) && error.code === 'ERR_INVITE'
  const needsForce = isStoreError(error) && error.details['needsForce'] === true
  if (error)
    return (
      <section className='notice'>
        {icons.alert}
        <h3>{words.linkFailed}</h3>
        <p role='alert'>{words.linkError(error)}</p>
        {!isFinal && <button onClick={() => answer(true)}>{words.tryAgain}</button>}
        {needsForce && (
          <button className='danger' onClick={() => answer(true)}>
            {words.openRevokedLink}
          </button>
        )}
        <a href={home}>{words.home}</a>
      </section>
    )
  const questions = {
    invitation: words.askInvitation,
    device: words.askDeviceLink,
    replacement: replaced && words.askNewLink(words.groupName(replaced))
  }
  const asked = question && questions[question]
  return (
    <section className='notice'>
      {icons.link}
      <h3>{asked?.title ?? words.opening}</h3>
      {asked && (
        <>
          <p>{asked.text}</p>
          {replaced?.hasUnsentEdits && (
            <p>{replaced.isReadOnly ? words.editsStay : words.editsMoveAlong}</p>
          )}
          <button className='primary' onClick={() => answer(true)}>
            {asked.yes}
          </button>
          <button onClick={() => answer(false)}>{asked.no}</button>
          {question === 'invitation' && <CopyButton link={unhidden(link)} />}
        </>
      )}
    </section>
  )
}
