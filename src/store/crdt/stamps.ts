/**
 * The causal history of a register's values, by which a merge tells a replaced value from a
 * concurrent one. Ada renames "Milk" to "Oat milk", while Ben's copy still has "Milk". Her value
 * says that it has replaced that one, so the merge drops it. If Ben has written "Soy milk"
 * meanwhile, neither has replaced the other, and both stay.
 *
 * A value's *stamp* is a dotted version vector (Preguiça et al. 2010), in the place of its actor.
 * Its replica ids are *runs*: a run is a series of values that one page or process has written into
 * one register, each on top of the one before. A value's counter is its position in its run.
 *
 * The vector is the stamp's *past*, and is bounded, so it forgets old runs. Say that Ada renames an
 * item in five visits, while Ben's phone keeps the first title. Her last stamp has forgotten that
 * title's run. If his copy is merged now, the old title looks concurrent, and shows as a conflict.
 * So forgetting can keep a value that should have gone, but never drops one that should stay.
 *
 * | part of `*Qx3fk9ZbA{2}7hTq0(4)<mbc1x2k0>` | is |
 * | --- | --- |
 * | `*`, `Qx3f`, `k9ZbA` | the mark of a stamp, the writer's tag (`bylines.ts`), and the run |
 * | `{2}` | the entry's schema version, if that is above 1 |
 * | `7hTq0(4)` | a run whose values it has replaced, up to the fourth. `(1)` is left out |
 * | `Zp0aa(0)` | a hash of an upgrade's result that it has replaced |
 * | `<mbc1x2k0>` | the time, in base 36, up to which it has replaced *unstamped* values |
 *
 * That is the long form, which all code sees. `compact-stamps.ts` shortens it for storage.
 *
 * Unstamped values are those of an upgrade, of `lastWriteWins`, and of releases before 0.11.0. Among
 * themselves the latest wins.
 */
import { crc32 } from '../../dynamo/core/bytes/crc32.ts'
import { RecentMap } from '../../dynamo/core/containers/recent-map.ts'
import { editedEntriesMax } from '../../dynamo/core/limits.ts'
import type { Random } from '../../dynamo/ports/random.ts'
import type { Dotted, NewValue } from '../api/data-types.ts'
import { utf8 } from '../support/text.ts'
import { tagLength } from './bylines.ts'
import { creationTag, digitOf, twoDigitsOf } from './compact-stamps.ts'
import { ACTOR, byTime, COUNTER, JSON_TEXT, TIME } from './dot-store.ts'

/** The values that a stamped value has replaced. */
interface Past {
  /** The last counter of each run, the most recent run first. */
  readonly runs: Map<string, number>
  /** -1 if it has replaced no unstamped value. */
  unstampedUntilMs: number
}

const mark = '*'
/** Five characters are 30 bits. A run has to differ only from the other runs of its register. */
const runLength = 5
const runStart: number = mark.length + tagLength
const runEnd = runStart + runLength
const partOfPast = /([\w-]{5})(?:\((\d+)\))?|<([\da-z]+)>|\{\d+\}/g

/**
 * How many earlier runs a value remembers. A long text can afford more of them than a flag, and a
 * false conflict in it is more work to review.
 */
const pastRunsMax = (json: string): number => Math.min(3 + Math.floor(json.length / 32), 32)

export const isStamped = (value: Dotted): boolean => value[ACTOR].startsWith(mark)
export const tagOf = (value: Dotted): string => value[ACTOR].slice(mark.length, runStart)
const runOf = (value: Dotted): string => value[ACTOR].slice(runStart, runEnd)

/**
 * False for a stamp that no edit makes. Its numbers must stay exact, because the next edit of the
 * register repeats them in its own stamp.
 */
export const isWellFormed = ([stamp, counter]: Dotted): boolean =>
  stamp.length <= 16_384 &&
  counter > 0 &&
  counter < 1e15 &&
  /^\*[\w-]{9}(\{\d+\})?([\w-]{5}(\(\d{1,15}\))?|<[12]?[\da-z]{1,10}>)*$/.test(stamp)

/** False for a value that has replaced no other, as far as its stamp remembers. */
export function hasPast(value: Dotted): boolean {
  const past = emptyPast()
  if (isStamped(value)) addPastOf(past, value)
  return past.unstampedUntilMs >= 0 || [...past.runs.values()].some(counter => counter > 0)
}

/** The schema version of the entry into which a stamped value was written. */
export function versionOf(value: Dotted): number {
  return Number(/^\{(\d+)\}/.exec(value[ACTOR].slice(runEnd))?.[1] ?? 1)
}

const textOfVersion = (version: number): string => (version > 1 ? `{${version}}` : '')

const emptyPast = (): Past => ({ runs: new Map(), unstampedUntilMs: -1 })

function addRun({ runs }: Past, run: string, counter: number): void {
  runs.set(run, Math.max(counter, runs.get(run) ?? 0))
}

/** Adds what a stamped value has replaced. */
function addPastOf(past: Past, value: Dotted): void {
  addRun(past, runOf(value), value[COUNTER] - 1)
  if (value[ACTOR].length === runEnd) return
  // `matchAll` would copy the expression, at each edit of each field.
  partOfPast.lastIndex = runEnd
  for (let part; (part = partOfPast.exec(value[ACTOR])) !== null;) {
    const [, run, counter = 1, time] = part
    if (run !== undefined) addRun(past, run, Number(counter))
    if (time !== undefined)
      past.unstampedUntilMs = Math.max(past.unstampedUntilMs, Number.parseInt(time, 36))
  }
}

function addValues(past: Past, values: readonly Dotted[]): Past {
  for (const value of values) {
    if (isStamped(value)) addRun(past, runOf(value), value[COUNTER])
    // A field that was only filled with its default has the time 0. It loses to every value anyway,
    // so the past need not name it.
    else if (value[TIME] > 0) past.unstampedUntilMs = Math.max(past.unstampedUntilMs, value[TIME])
    if (isOfUpgrade(value)) addRun(past, runOfResult(value), 0)
  }
  return past
}

/**
 * True for the result of an upgrade, whose actor has no full stop, unlike that of a device. It is
 * also true for an edit of release 0.1.0, which costs only one needless run in a past.
 */
const isOfUpgrade = (value: Dotted): boolean => !isStamped(value) && /^[^.]+$/.test(value[ACTOR])

/** An upgrade may be made again under another name, so its result is known by its content. */
const runOfResult = (value: Dotted): string => runName(crc32(utf8(value[JSON_TEXT])))

/** True if the writer of one of these values had seen this result of an upgrade. */
export const hasSeenResult = (values: readonly Dotted[], result: Dotted): boolean =>
  historyOf(values.filter(isStamped)).runs.has(runOfResult(result))

/** Five characters take the upper 30 of 32 bits. */
const runName = (id: number): string =>
  twoDigitsOf(id >> 20) + twoDigitsOf(id >> 8) + digitOf(id >> 2)

/** The past of a new value that replaces these: the values themselves, and all that they have replaced. */
function historyOf(values: readonly Dotted[]): Past {
  const past = addValues(emptyPast(), values)
  for (const value of values) if (isStamped(value)) addPastOf(past, value)
  return past
}

function textOfPast({ runs, unstampedUntilMs }: Past, runsMax: number): string {
  let text = ''
  let count = 0
  for (const [run, counter] of runs)
    if (count++ < runsMax) text += counter === 1 ? run : `${run}(${counter})`
  return text + (unstampedUntilMs < 0 ? '' : `<${unstampedUntilMs.toString(36)}>`)
}

/**
 * The values of a register that no later one has replaced, the latest first. The latest always
 * stays, whatever the stamps of others claim. `isKept` names values that must stay in any case.
 */
export function unreplaced(
  values: readonly Dotted[],
  isKept: (value: Dotted) => boolean = () => false
): readonly Dotted[] {
  if (values.length < 2) return values
  const past = emptyPast()
  let later: Dotted | undefined
  return values
    .toSorted((a, b) => byTime(b, a))
    .filter(value => {
      const next = later
      later = value
      if (!isStamped(value))
        return next === undefined || value[TIME] > past.unstampedUntilMs || isKept(value)
      const isReplaced = value[COUNTER] <= (past.runs.get(runOf(value)) ?? 0)
      // When a user dismisses a conflict, the shown value stays, and the losers are appended to its
      // stamp (`replacing`). A merge can then have that value twice, with the longer stamp and with
      // the shorter one. The longer stamp says all that the shorter one does, so the shorter goes.
      const isCopy =
        next?.[COUNTER] === value[COUNTER] &&
        next[ACTOR].startsWith(value[ACTOR]) &&
        next[JSON_TEXT] === value[JSON_TEXT]
      addPastOf(past, value)
      return next === undefined || !(isReplaced || isCopy)
    })
}

/**
 * The values that a register stands for: the one that is shown, and those that are concurrent with
 * it. Of the unstamped ones, only the latest counts.
 */
export function liveValues(values: readonly Dotted[]): readonly Dotted[] {
  const remaining = unreplaced(values)
  const unstamped = remaining.find(value => !isStamped(value))
  return remaining.filter(value => isStamped(value) || value === unstamped)
}

/**
 * Dismisses a conflict: returns `winner`, with a stamp that says that it has also replaced the
 * `losers`. It keeps its run, its counter and its time, and so is no new edit. If Ada dismisses a
 * conflict while Ben edits the value that both see, his edit still replaces that value.
 */
export function replacing(winner: Dotted, losers: readonly Dotted[]): Dotted {
  const past = textOfPast(historyOf(losers), losers.length + pastRunsMax(winner[JSON_TEXT]))
  return [winner[ACTOR] + past, winner[COUNTER], winner[TIME], winner[JSON_TEXT]]
}

/** The runs that the stamps of a register name. */
export const runsOf = (values: readonly Dotted[]): readonly string[] => [
  ...historyOf(values).runs.keys()
]

/** True if the stamps of two registers name a common run. */
export function shareRun(one: readonly Dotted[], other: readonly Dotted[]): boolean {
  const theirs = historyOf(other).runs
  return [...historyOf(one).runs].some(([run, counter]) => counter > 0 && theirs.has(run))
}

/** The time of the last unstamped value that a register has, or has replaced. Otherwise -1. */
export const unstampedTimeOf = (values: readonly Dotted[]): number =>
  historyOf(values).unstampedUntilMs

/**
 * The runs of one page or process. Like an actor (`actors.ts`), a run lives in memory, because a
 * disk may have been restored or copied.
 */
export class Runs {
  readonly #random: Random
  /** The last value of each run, and the number of the edit that wrote it. */
  readonly #lastValues = new RecentMap<string, { counter: number; edit: number }>(editedEntriesMax)
  /** The ids of a page's runs count up from this random number, so no two of them are equal. */
  #firstId: number | undefined
  #begun = 0

  constructor(random: Random) {
    this.#random = random
  }

  /** Stamps a value of the edit with this number, whose writer has this tag, in this schema version. */
  stamp(tag: string, edit: number, version: number, { json, timeMs, replaced }: NewValue): Dotted {
    const [draft, other] = replaced
    // A put is computed a second time, on top of its *draft*, which is the result that the device
    // stored while it waited for the owners. If the register has only this edit's own value, that
    // value is kept. A new stamp would give it a past, although it may be the register's first.
    if (draft?.[JSON_TEXT] === json && other === undefined && this.#isOfEdit(draft, edit))
      return draft
    const past = historyOf(replaced)
    const run = this.#runToContinue(past, edit) ?? this.#newRun()
    const counter = (this.#lastValues.get(run)?.counter ?? 0) + 1
    this.#lastValues.set(run, { counter, edit })
    past.runs.delete(run)
    // The limit cuts only older history. The runs of the `replaced` values come first in `past`,
    // and all of them are kept.
    const pastText = textOfPast(past, Math.max(replaced.length, pastRunsMax(json)))
    return [mark + tag + run + textOfVersion(version) + pastText, counter, timeMs, json]
  }

  /**
   * Stamps a value of a new entry, so that the stamp can be stored in three bytes
   * (`compact-stamps.ts`). The tag is not the peer's usual one: it has two characters that are
   * chosen for this edit, and two that follow from the time. The run repeats the tag, and adds one
   * character that differs for each value. So only three characters need to be stored.
   *
   * That last character allows 64 values. If the run is taken already, the result is `undefined`,
   * and the caller uses `stamp`.
   */
  stampFirst(edit: number, version: number, { json, timeMs }: NewValue): Dotted | undefined {
    const tag = creationTag(twoDigitsOf((this.#start() >>> 20) + edit), timeMs)
    const run = tag + this.#newRun().slice(tagLength)
    if (this.#lastValues.get(run) !== undefined) return undefined
    this.#lastValues.set(run, { counter: 1, edit })
    return [mark + tag + run + textOfVersion(version), 1, timeMs, json]
  }

  #isOfEdit(value: Dotted, edit: number): boolean {
    const last = isStamped(value) ? this.#lastValues.get(runOf(value)) : undefined
    return last?.edit === edit && last.counter === value[COUNTER]
  }

  /**
   * A run goes on only from its last value, because a counter stands for all values before it. Say
   * that Ada has written the values 1 and 2, and a lagging owner shows her only 1. A value 3 would
   * replace 2, which is not on her screen, so her edit begins a new run. An edit that is computed
   * again may go on in any case, since it replaces only its own first result.
   */
  #runToContinue({ runs }: Past, edit: number): string | undefined {
    for (const [run, counter] of runs) {
      const last = this.#lastValues.get(run)
      if (last !== undefined && (last.counter === counter || last.edit === edit)) return run
    }
    return undefined
  }

  /** A run's name drops the lowest 2 bits of its id, so adding 4 gives the next name. */
  #newRun(): string {
    return runName((this.#start() + 4 * ++this.#begun) >>> 0)
  }

  #start(): number {
    return (this.#firstId ??= this.#random.bytes(4).reduce((sum, byte) => sum * 256 + byte))
  }
}
