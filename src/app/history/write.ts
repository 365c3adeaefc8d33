/** Adds a change to the history of its entry. Adding it again changes nothing. */
import { historyLineBytesMax } from '../../dynamo/core/limits.ts'
import { endingOf, userOfId } from '../../store/support/own-id.ts'
import { utf8Bytes } from '../../store/support/text.ts'
import { anyJson } from '../actions/stored.ts'
import { majorityOf, type ProposerParts } from '../agree/paxos.ts'
import { isSameValue } from '../runtime/same-value.ts'
import { boundsOf, linesOf, type StoredLine } from './stored.ts'
import type { ChangeOrigin } from '../model/history-types.ts'

export interface NewLine extends ChangeOrigin {
  readonly list: string
  readonly id: string
  readonly changeId: string
  readonly place: string
  readonly source: string
  readonly before: unknown
  readonly after: unknown
}

/** A longer pause ends a burst of typing. */
const pauseMsMax = 5000
/** Lines of other servers may lie between the changes of one burst. */
const linesBefore = 4

/** `keepMs` is 0 for ever. */
export async function addLine(
  { peer, surroundings, signal }: ProposerParts,
  change: NewLine,
  { keepMs, hasSpace }: { readonly keepMs: number; readonly hasSpace: boolean }
): Promise<void> {
  const { list, id, place } = change
  const [lines, { from }, { read, write }] = [
    linesOf(peer, list),
    boundsOf(list, id),
    majorityOf(peer)
  ]
  // The history of an own entry is erased with its author's entries.
  const author = userOfId(id)
  const lineId = from + place + (author === undefined ? '' : endingOf(author))
  const range = { from, to: `${lineId}!`, reverse: true, limit: linesBefore }
  const line = lineOf(change, hasSpace)
  // A scan costs more than the write. With one server, only typing needs the lines before it.
  const mustRead =
    isTyped(hasSpace ? line : lineOf(change, true)) || peer.place([list, id]).owners.length > 1
  const entries = mustRead ? (await lines.entries({ ...read, ...range, signal })).entries : []
  if (entries.some(({ value }) => has(value, change))) return
  const [previous] = entries
  const expiresAt = keepMs === 0 ? Infinity : Math.ceil(surroundings.wallMs()) + keepMs
  const options = { ...write, expiresAt, signal }
  if (previous === undefined || !continues(previous.value, line))
    return void (await lines.put(lineId, null, line, options))
  const longer = { ...line, before: previous.value.before }
  await lines.update(previous.id, old => (old && has(old, change) ? old : longer), {
    ...read,
    ...options
  })
}

/** Two servers may each have noted one write, if its device got no answer from the first. */
function has({ source, last: [place, changeId] }: StoredLine, change: NewLine): boolean {
  return source === change.source ? place >= change.place : changeId === change.changeId
}

function lineOf(change: NewLine, hasSpace: boolean): StoredLine {
  const { id: entry, user, sentBy, via, name, at, source, before, after } = change
  const type = before === undefined ? 'added' : after === undefined ? 'deleted' : 'edited'
  const [was, is] = [fieldsOf(before), fieldsOf(after)]
  const names = was && is ? [...new Set([...was.keys(), ...is.keys()])] : []
  const fields = names.filter(field => !isSameValue(was?.get(field), is?.get(field)))
  const changed = (value: unknown, all: typeof was): unknown =>
    was && is && value !== undefined
      ? Object.fromEntries(fields.map(field => [field, all?.get(field)]))
      : value
  const last = [change.place, change.changeId] as const
  const line = {
    entry,
    type,
    user,
    ...(sentBy && { sentBy }),
    via,
    name,
    at,
    fields,
    last,
    source
  } as const
  const whole =
    hasSpace && storable({ ...line, before: changed(before, was), after: changed(after, is) })
  const bare = { ...line, lacksValues: true } as const
  return whole || (storable(bare) ?? { ...bare, fields: [] })
}

/** `undefined` for a value that has no fields. */
function fieldsOf(value: unknown = {}): ReadonlyMap<string, unknown> | undefined {
  const isRecord = typeof value === 'object' && value !== null && !(Symbol.iterator in value)
  return isRecord && !(value instanceof Date) ? new Map(Object.entries(value)) : undefined
}

function storable(line: StoredLine): StoredLine | undefined {
  try {
    const text = JSON.stringify(line)
    const copy = JSON.parse(text) as StoredLine
    // It throws for a value that is too deep, as the write would.
    anyJson.encode(copy)
    return utf8Bytes(text) <= historyLineBytesMax ? copy : undefined
  } catch {
    return undefined
  }
}

function continues(previous: StoredLine, next: StoredLine): boolean {
  if (previous.source !== next.source || previous.user !== next.user) return false
  if (previous.type !== 'edited' || next.at - previous.at > pauseMsMax) return false
  // "unpaid", "paid" and "unpaid" again looks like typing, and must not hide the payment.
  if (isSameValue(previous.before, next.after)) return false
  return isSameValue(previous.after, next.before) && isTyped(previous) && isTyped(next)
}

/** "Gas" to "Gas s" is typing. "open" to "done" is not, however fast it follows. */
function isTyped(next: StoredLine): boolean {
  if (next.via !== 'page' || next.fields.length > 1) return false
  const [before, after] = [next.before, next.after].map((value): unknown =>
    next.fields[0] === undefined ? value : Reflect.get(Object(value), next.fields[0])
  )
  return typeof before === 'string' && typeof after === 'string' && isTyping(before, after)
}

/** True if text was inserted or deleted at one place. */
function isTyping(before: string, after: string): boolean {
  const [short, long] = before.length < after.length ? [before, after] : [after, before]
  let start = 0
  while (start < short.length && short[start] === long[start]) start++
  // To empty a field at once, as when a job is taken from its technician, is a change of its own.
  return long.endsWith(short.slice(start)) && (after !== '' || before.length === 1)
}
