/**
 * Tells which relays a device goes on reading after the app has *dropped* them from its option
 * `relays`. Ada replaces the URL, while Ben's last edit and most photos are only at the old relay.
 * So each device that has synced there fetches them for the new relay. It sends the old relay
 * nothing, and names it in no link.
 *
 * One complete copy does not end the reading. Cy's phone may run its cached build of the app once
 * more, and write to the old relay after that copy.
 *
 * An app that first names `relays` drops those that links have chosen, and these are read too. The
 * group's edits may be only there. Only a relay at which this device has synced counts, so one that
 * its user has declined (`relay-consent.ts`) is never contacted.
 */
import type { OptionReader } from '../../../store/support/option-reader.ts'
import { urlOf } from '../../../store/support/text.ts'
import type { GroupsOptions } from '../../api/groups.ts'

export interface DroppedRelay {
  readonly url: string
  /** When this device first synced without that relay. */
  readonly sinceWallMs: number
}

type Options = Pick<GroupsOptions, 'relays' | 'blockedRelays'>

/** The fields of a group's record (`group-records.ts`) that tell where the device has synced. */
interface Synced {
  readonly id: string
  readonly syncedRelays?: readonly string[]
  readonly droppedRelays?: readonly DroppedRelay[]
}

const readingMsMax = 90 * 86_400_000
const droppedRelaysMax = 8

const withoutFinalSlash = (url: string): string => url.replace(/\/+$/, '')

const isNamed = (url: string, relays: string | readonly string[]): boolean =>
  [relays].flat().map(withoutFinalSlash).includes(withoutFinalSlash(url))

/** A block holds for the whole host, so that a mistyped path or scheme does not undo it. */
function isDropped(url: string, { relays, blockedRelays = [] }: Options): boolean {
  if (relays === undefined || isNamed(url, relays)) return false
  return ![blockedRelays].flat().some(blocked => urlOf(blocked)?.host === urlOf(url)?.host)
}

/** Reports a value of the option `blockedRelays` that would not block what it names. */
export function checkBlockedRelays(reader: OptionReader, { relays, blockedRelays }: Options): void {
  if (blockedRelays === undefined) return
  const blocked = [blockedRelays].flat()
  const isUrl = (url: unknown): boolean => typeof url === 'string' && Boolean(urlOf(url)?.host)
  if (!blocked.every(isUrl))
    reader.problem('ERR_OPTIONS', 'blockedRelays takes URLs like https://relay.example')
  else if (relays === undefined || blocked.some(url => isNamed(url, relays)))
    reader.problem('ERR_OPTIONS', 'blockedRelays needs the option relays, with other relays')
}

/** Returns the relays that were dropped since this device's last sync of the group. */
export function newlyDroppedRelays({ syncedRelays = [] }: Synced, options: Options): string[] {
  return syncedRelays.filter(url => isDropped(url, options))
}

/** Returns the dropped relays that are still read, the latest first. */
export function droppedRelaysOf(record: Synced, options: Options): readonly DroppedRelay[] {
  const nowMs = Date.now()
  const newly = newlyDroppedRelays(record, options)
  // With `Math.abs`, a clock that was far ahead does not prolong the time.
  const earlier = (record.droppedRelays ?? []).filter(
    ({ url, sinceWallMs }) =>
      isDropped(url, options) &&
      !newly.includes(url) &&
      Math.abs(nowMs - sinceWallMs) < readingMsMax
  )
  const all = [...newly.map(url => ({ url, sinceWallMs: nowMs })), ...earlier]
  return all.slice(0, droppedRelaysMax)
}

export const droppedUrlsOf = (record: Synced, options: Options): readonly string[] =>
  droppedRelaysOf(record, options).map(({ url }) => url)
