/**
 * React's hooks that open a link, and that give a group's links. There are three kinds: a *group's
 * link* is for everybody, an *invitation* for one person, and a *device link* for the user herself.
 */
import { useEffect, useRef, useState, useSyncExternalStore } from 'react'
import { isStoreError, StoreError } from '../../dynamo/core/errors.ts'
import type { Group, Groups, GroupsWithPeople } from '../../groups/api/groups.ts'
import type { Peer } from '../../store/api/peer.ts'
import { inviteLink } from '../../store/engine/invite/invite.ts'
import { readOnlyInvite } from '../../store/peer/read-only-invite.ts'
import { useGroup } from './live-hooks.ts'
import { onPageEvents } from './page-events.ts'
import { hidePageLink, linkKindOf, pageLink, unhidden } from './page-link.ts'

const addressEvents = ['hashchange', 'popstate']
const followAddress = (changed: () => void): (() => void) => onPageEvents(addressEvents, changed)

/** Like `usePageLink`, but leaves the address alone, from which an app may read the link itself. */
export function useCurrentLink(): string | undefined {
  return useSyncExternalStore(followAddress, pageLink, () => undefined)
}

/**
 * The link of any kind that the page is at, for `useLinkOpening`. The hook takes the link's secret
 * out of the address at once, and gives the link until the page goes to another address, also after
 * a reload.
 *
 * @example const hasLink = usePageLink() !== undefined
 */
export function usePageLink(): string | undefined {
  const link = useCurrentLink()
  useEffect(() => {
    hidePageLink()
    // The user may paste the same link again, which causes no render.
    return onPageEvents(addressEvents, hidePageLink)
  }, [link])
  return link
}

/** The value of `useLinkOpening`. While it has neither a question nor an error, the link is opening. */
export interface LinkOpening {
  /**
   * What to ask the user. `'device'`: has she made this link herself? Its maker gets all her groups.
   * `'invitation'`: is this the browser that she wants to use? The link works only once.
   * `'replacement'`: does she trust the sender? The link claims to be the new link of her group
   * `replaced`, and a yes moves her data of that group to it.
   */
  readonly question?: 'device' | 'invitation' | 'replacement'
  /** The group whose link is to be replaced. */
  readonly replaced?: Group
  /** Why the link does not open. */
  readonly error?: Error
  /**
   * Answers the question. After an error, `true` tries again, and `false` gives up. If the error has
   * `details.needsForce`, as for a revoked device link, `true` opens the link anyway.
   */
  readonly answer: (isAccepted: boolean) => void
}

/** Shows a question or an error, and resolves to the user's answer. */
type Ask = (about: Omit<LinkOpening, 'answer'>) => Promise<boolean>

/**
 * Opens a link of any kind, with its questions and errors. `onDone` gets the group, or `undefined`
 * after a device link or a refusal. In `onDone`, replace the page's address, so that the page
 * leaves the link.
 *
 * @example const { question, error, answer } = useLinkOpening(groups, location.href, opened => location.replace(`#/${opened?.id ?? ''}`))
 */
export function useLinkOpening(
  groups: Groups,
  link: string,
  onDone: (group: Group | undefined) => void
): LinkOpening {
  const wholeLink = unhidden(link)
  const [opening, setOpening] = useState(underWay)
  const latestOnDone = useRef(onDone)
  useEffect(() => {
    latestOnDone.current = onDone
  })
  useEffect(() => {
    let isShown = true
    let answerOpenQuestion = underWay.answer
    // `openUntilDone` is a plain async function that awaits the user's answers. This turns each of
    // its questions into React state. An unmount answers the open question with no.
    const ask: Ask = about => {
      if (!isShown) return Promise.resolve(false)
      const { promise, resolve } = Promise.withResolvers<boolean>()
      answerOpenQuestion = isAccepted => {
        setOpening(underWay)
        resolve(isAccepted)
      }
      setOpening({ ...about, answer: answerOpenQuestion })
      return promise
    }
    // StrictMode runs this effect twice. Only the second run opens the link, and so asks.
    void Promise.resolve().then(async () => {
      if (!isShown) return
      const group = await openUntilDone(groups, wholeLink, ask)
      if (isShown) latestOnDone.current(group)
    })
    return () => {
      isShown = false
      answerOpenQuestion(false)
    }
  }, [groups, wholeLink])
  return opening
}

/** The state while there is nothing to ask. */
const underWay: LinkOpening = { answer: () => undefined }

/** Opens the link, and after each error asks whether to try again. */
async function openUntilDone(groups: Groups, link: string, ask: Ask): Promise<Group | undefined> {
  const kind = linkKindOf(link)
  // An invitation works once, so a messenger's preview or its built-in browser must not use it up.
  // A device link gives its maker all of the user's groups, so she must confirm that it is hers.
  const needsConsent = kind === 'device' || kind === 'invitation'
  if (needsConsent && !(await ask({ question: kind }))) return undefined
  const confirmReplacement = (replaced: Group): Promise<boolean> =>
    ask({ question: 'replacement', replaced })
  for (let force = false; ;) {
    try {
      if (kind !== 'device') return await groups.join(link, { confirmReplacement })
      await linkDevice(groups, link, force)
      return undefined
    } catch (error) {
      if (!(await ask({ error: error as Error }))) return undefined
      force ||= isStoreError(error) && error.details['needsForce'] === true
    }
  }
}

async function linkDevice(
  groups: Partial<GroupsWithPeople>,
  link: string,
  force: boolean
): Promise<void> {
  if (groups.people === undefined)
    throw new StoreError('ERR_OPTIONS', 'A device link needs the option people of openGroups.')
  await groups.people.linkDevice(link, { confirm: () => true, force })
}

/** The value of `useShareLinks`. The links have the group's secret, so do not log them. */
export interface ShareLinks {
  /** The link for editing, unless this device may only read. */
  readonly edit: string | undefined
  /** The link for reading only. */
  readonly view: string
  /** True if the group has gone on under another link, so that these links are not worth sharing. */
  readonly isWithdrawn: boolean
}

/**
 * The group's current links to `page`, which anybody can use any number of times.
 *
 * @example const { edit, view } = useShareLinks(group, peer, location.href)
 */
export function useShareLinks(
  group: Group,
  peer: Peer | undefined,
  page: string | URL
): ShareLinks {
  const isErased = useGroup(peer).mailbox === 'erased'
  return {
    edit: group.isReadOnly ? undefined : inviteLink(page, group.invite),
    view: inviteLink(page, readOnlyInvite(group.invite)),
    isWithdrawn: isErased || group.isRemoved === true
  }
}
