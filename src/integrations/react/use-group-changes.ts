/**
 * React's hooks for the calls that change a group's members or its link.
 *
 * Such a call refuses if it could lose something. Say that Ada removes Ben, which moves the group
 * to a new link. If a relay is down meanwhile, the edits that only that relay has could be left
 * behind. The hook turns the refusal into a `risk`, which her dialog shows. If she runs the call
 * again, the hook passes `force: true`.
 */
import { useState } from 'react'
import { isStoreError, StoreError } from '../../dynamo/core/errors.ts'
import type { Group, Groups } from '../../groups/api/groups.ts'
import type { Peer } from '../../store/api/peer.ts'

/** A call that the user can force after a warning. */
export interface ForcibleCall<Risk> {
  /**
   * The risk because of which the last `run` was refused. Warn the user of it, because the next
   * `run` makes the call in spite of that risk.
   */
  readonly risk: Risk | undefined
  /** Makes the call, and resolves to false if that has set `risk`. Any other error rejects. */
  readonly run: () => Promise<boolean>
}

type Call = (options: { readonly force: boolean }) => Promise<unknown>

/**
 * `riskOf` names the risk that an error stands for, or returns `undefined` for any other failure.
 */
function useForcible<Risk>(
  call: Call,
  riskOf: (error: StoreError) => Risk | undefined
): ForcibleCall<Risk> {
  const [risk, setRisk] = useState<Risk>()
  const run = async (): Promise<boolean> => {
    try {
      await call({ force: risk !== undefined })
      setRisk(undefined)
      return true
    } catch (error) {
      const newRisk = isStoreError(error) ? riskOf(error) : undefined
      const wasForced = risk !== undefined
      if (newRisk === undefined || wasForced) throw error
      setRisk(newRisk)
      return false
    }
  }
  return { risk, run }
}

/**
 * For a dialog that confirms one call of `groups.people`, such as `remove`, `setRole` or `lockOut`.
 * The risk `'unread edits'` says that a mailbox cannot be read, and that its edits may be lost.
 * `'hidden newcomers'` says that a member has flooded the list of people.
 *
 * @example const { risk, run } = useRosterChange(options => groups.people.lockOut(options))
 */
export function useRosterChange(
  call: (options: { readonly force: boolean }) => Promise<unknown>
): ForcibleCall<'unread edits' | 'hidden newcomers'> {
  return useForcible(call, ({ code, details }) => {
    if (details['needsForce'] !== true) return undefined
    return code === 'ERR_QUOTA' ? 'hidden newcomers' : 'unread edits'
  })
}

/**
 * For a dialog that confirms `groups.forget`. The risks are `'unsent edits'`, a group that has
 * `'no owner'` but her, her `'open invitations'`, and a device that is `'offline'` and so can rule
 * none of them out.
 *
 * @example const { risk, run } = useForgetting(groups, group.id)
 */
export function useForgetting(
  groups: Groups,
  id: string
): ForcibleCall<'unsent edits' | 'no owner' | 'open invitations' | 'offline'> {
  return useForcible(
    options => groups.forget(id, options),
    ({ code, details }) =>
      details['isLastOwner'] === false ? 'open invitations' : risksOfForgetting[code]
  )
}

const risksOfForgetting: Partial<Record<string, 'unsent edits' | 'no owner' | 'offline'>> = {
  ERR_UNSENT_WRITES: 'unsent edits',
  ERR_USAGE: 'no owner',
  ERR_MAILBOX: 'offline'
}

/**
 * The value of `useLinkReplacement`. The risk `'old links stay'` says that the old link's mailbox
 * cannot be erased now, so whoever has the old link can read it until this device is online again.
 */
export interface LinkReplacement extends ForcibleCall<'old links stay'> {
  /**
   * Who gets the new link. `'members follow'`: the user is an owner, so the members switch by
   * themselves. `'splits off'`: she is not, so her copy becomes a group of her own, and the others
   * go on. `'cuts off'`: the group has no owner, so everybody needs the new link from her.
   */
  readonly effect: 'members follow' | 'splits off' | 'cuts off'
}

/**
 * For a dialog that confirms `groups.replaceLink`. `effect` is about the group as it was when the
 * component appeared.
 *
 * @example const { effect, risk, run } = useLinkReplacement(groups, group, peer)
 */
export function useLinkReplacement(
  groups: Groups,
  group: Group,
  peer: Peer | undefined
): LinkReplacement {
  // `effect` is fixed when the dialog opens. Replacing the link makes the user an owner, so a
  // recomputed `effect` would change the dialog's text while she still looks at it.
  const [effect] = useState(() => effectOfReplacing(group))
  const replace: Call = async ({ force }) => {
    const isOffline = !navigator.onLine || peer?.group().snapshot().mailbox === 'away'
    if (effect === 'cuts off' && isOffline && !force)
      throw new StoreError('ERR_MAILBOX', 'The old link cannot end while no relay answers.')
    await groups.replaceLink(group.id)
  }
  const riskOf = (error: StoreError): 'old links stay' | undefined =>
    effect === 'cuts off' && error.code === 'ERR_MAILBOX' ? 'old links stay' : undefined
  return { ...useForcible(replace, riskOf), effect }
}

/**
 * A link names a `roster`, which is the owners' signed list of members, only if the group has
 * owners.
 */
function effectOfReplacing({ isOwner, invite }: Group): LinkReplacement['effect'] {
  if (isOwner) return 'members follow'
  return invite.roster === undefined ? 'cuts off' : 'splits off'
}
