/**
 * Stores the change of a long value as a *splice*, so that a history costs what was changed. When
 * Ada adds a sentence to her diary, the record has that sentence and its place, and names its
 * *base*: the record whose new value she has changed. A splice works on a field's JSON, so it also
 * serves a long map or array.
 *
 * The records so linked are a *chain*. It begins with a whole value, and expires as one. A new chain
 * begins once the links weigh as much as the value, which bounds both the space and a reader's work.
 */
import { RecentMap } from '../../dynamo/core/containers/recent-map.ts'
import { fieldsOf, type Difference } from '../../store/support/difference.ts'
import type { Reader } from './reader.ts'
import { isInWord, type Change, type RecordBody, type Splice, type Verified } from './record.ts'
import type { RecordSource } from './recorded-list.ts'

/** A shorter value takes no more space than its splice. */
const splicedLengthMin = 512
const linksMax = 128
/** What a record and its manifest weigh without any value. */
const linkBytes = 512
/** A base is looked for among this many of the entry's newest records. */
const candidatesMax = 16
/** No path of a file is longer. */
const wordLengthMax = 64

/** A field's JSON after a record, and the weight of the links that lead to it. */
interface Resolved {
  readonly text: string
  readonly links: number
  readonly bytes: number
}

/** A value without fields is its own only field, with the name `''`. */
const namesOf = ({ fields }: Difference): readonly string[] => (fields.length === 0 ? [''] : fields)

function jsonOf(change: Difference, side: 'before' | 'after', field: string): string | undefined {
  const value = change.fields.length === 0 ? change[side] : fieldsOf(change[side])?.get(field)
  return value === undefined ? undefined : JSON.stringify(value)
}

/** Returns one side of a change with these fields set. `undefined` takes a field out. */
function withFields(
  change: Difference,
  side: 'before' | 'after',
  values: ReadonlyMap<string, unknown>
): unknown {
  if (change.fields.length === 0) return values.has('') ? values.get('') : change[side]
  return Object.fromEntries([...(fieldsOf(change[side]) ?? []), ...values])
}

/** The fields whose new value is long enough for a later change to be a splice of it. */
export function longFieldsOf(change: Change): readonly string[] {
  return namesOf(change).filter(
    field => (jsonOf(change, 'after', field)?.length ?? 0) >= splicedLengthMin
  )
}

/** Resolves the chains of one list, and remembers their latest links. */
export class Chains {
  readonly #reader: Reader
  readonly #list: RecordSource
  readonly #resolved = new RecentMap<string, Resolved>(2 * linksMax)

  constructor(reader: Reader, list: RecordSource) {
    this.#reader = reader
    this.#list = list
  }

  /**
   * Returns the body of an edit's record, in which the `long` fields are splices. A base must expire
   * within `lifeMs`, and `expiresAt` is the earliest end of those that were taken.
   */
  async spliced(
    change: Change,
    long: readonly string[],
    [leastMs, mostMs]: readonly [number, number]
  ): Promise<{ readonly body: RecordBody; readonly expiresAt: number }> {
    const candidates: Verified[] = []
    const range = { order: 'entry', entry: change.entry, expected: candidatesMax } as const
    for await (const record of this.#reader.records(this.#list, range))
      if (candidates.push(record) === candidatesMax) break
    const usable = candidates.filter(
      ({ manifest, expiresAt }) => manifest && expiresAt >= leastMs && expiresAt <= mostMs
    )
    const splices: Splice[] = []
    let expiresAt = mostMs
    for (const field of long) {
      const [before, after = ''] = [jsonOf(change, 'before', field), jsonOf(change, 'after', field)]
      if (before === undefined) continue
      const base = await this.#baseAmong(usable, field, before)
      expiresAt = Math.min(expiresAt, base?.expiresAt ?? Infinity)
      splices.push({ field, ...(base && { base: base.id }), ...spliceOf(before, after) })
    }
    const omitted = (all: readonly Splice[]): ReadonlyMap<string, undefined> =>
      new Map(all.map(({ field }) => [field, undefined]))
    const before = withFields(change, 'before', omitted(splices.filter(({ base }) => base)))
    const after = withFields(change, 'after', omitted(splices))
    return { body: { ...change, before, after, splices }, expiresAt }
  }

  async #baseAmong(
    records: readonly Verified[],
    field: string,
    text: string
  ): Promise<Verified | undefined> {
    for (const record of records) {
      const after = await this.#after(record, field, linksMax)
      if (after?.text === text)
        return after.links < linksMax && after.bytes < text.length ? record : undefined
    }
    return undefined
  }

  /** Returns a record's change with whole values. It has `lacksValues` if its chain is broken. */
  async whole(record: Verified): Promise<Change> {
    const { body } = record
    if (body.splices === undefined) return body
    const [before, after] = [new Map<string, unknown>(), new Map<string, unknown>()]
    for (const splice of body.splices) {
      const earlier = await this.#before(body, splice, linksMax)
      try {
        before.set(splice.field, JSON.parse(earlier?.text ?? ''))
        after.set(splice.field, JSON.parse(applied(earlier?.text ?? '', splice)))
      } catch {
        return { ...body, lacksValues: true }
      }
    }
    return {
      ...body,
      before: withFields(body, 'before', before),
      after: withFields(body, 'after', after)
    }
  }

  async #after({ id, body }: Verified, field: string, left: number): Promise<Resolved | undefined> {
    const splice = body.splices?.find(each => each.field === field)
    if (splice === undefined) return unspliced(body, 'after', field)
    const before = await this.#before(body, splice, left)
    if (before === undefined) return undefined
    const bytes = before.bytes + splice.inserted.length + linkBytes
    const resolved = { text: applied(before.text, splice), links: before.links + 1, bytes }
    this.#resolved.set(id + field, resolved)
    return resolved
  }

  /** `left` bounds the walk, since a modified page could make a chain of any length. */
  async #before(
    body: Change,
    { field, base }: Splice,
    left: number
  ): Promise<Resolved | undefined> {
    if (base === undefined) return unspliced(body, 'before', field)
    const known = this.#resolved.get(base + field)
    if (known !== undefined || left === 0) return known
    const record = await this.#reader.record(this.#list, body.entry, base)
    return record && this.#after(record, field, left - 1)
  }
}

function unspliced(body: Change, side: 'before' | 'after', field: string): Resolved | undefined {
  const text = jsonOf(body, side, field)
  return text === undefined ? undefined : { text, links: 0, bytes: 0 }
}

const applied = (text: string, { start, removed, inserted }: Splice): string =>
  text.slice(0, start) + inserted + text.slice(start + removed)

/**
 * The one splice that turns a text into another. It takes whole words, so that the path of a photo
 * stays in one piece for the search for references (`../files/stored-references.ts`).
 */
function spliceOf(before: string, after: string): Omit<Splice, 'field' | 'base'> {
  const shared = Math.min(before.length, after.length)
  let [start, kept] = [0, 0]
  const head = (text: string, length: number): string => text.slice(start, start + length)
  const tail = (text: string, length: number): string =>
    text.slice(text.length - kept - length, text.length - kept)
  // A long text is compared in blocks first, which is many times as fast.
  for (const step of [1024, 1])
    while (start + step <= shared && head(before, step) === head(after, step)) start += step
  for (const step of [1024, 1])
    while (start + kept + step <= shared && tail(before, step) === tail(after, step)) kept += step
  for (let step = 0; step < wordLengthMax && isInWord(after[start - 1]); step++) start--
  for (let step = 0; step < wordLengthMax && isInWord(after[after.length - kept]); step++) kept--
  return {
    start,
    removed: before.length - kept - start,
    inserted: after.slice(start, after.length - kept)
  }
}
