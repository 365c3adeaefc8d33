/**
 * The reference model of a run with devices: every edit that a user made, what it was applied to,
 * and what became of it.
 *
 * Each edit writes a unique tag, its *mark*, into the value (`app.ts`). So the checks can tell
 * which edits a screen or a stored row contains, without trusting the store's own vector clocks.
 */
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import { markOf, type Change, type List } from './app.ts'

/**
 * The outcome of an edit, as the app knows it. An `accepted` edit must take effect, and a `void`
 * one must not. With any other outcome, both are allowed.
 */
export type EditOutcome = 'under way' | 'accepted' | 'in doubt' | 'refused' | 'void'

/** The address of one entry of a list. */
export interface EntryAddress {
  readonly list: List
  readonly id: string
}

/** Where an edit is made. */
export interface Author {
  readonly device: PeerId
  /** The name of the tab, as `p3.1`. In a run without `tabs` it is the name of the device. */
  readonly tab: string
}

/** One edit of a user. A time that is `Infinity` has not come yet, or never comes. */
export interface Edit extends EntryAddress, Author {
  readonly number: number
  readonly mark: string
  /** A `create` is a put of an id that nobody has used. */
  readonly kind: 'create' | 'put' | 'update' | 'delete'
  readonly calledAtMs: number
  change: Change
  /**
   * The edits in the value that it was applied to. For a put or a delete these are the ones on the
   * screen, and there may be more.
   */
  saw: ReadonlySet<Edit>
  /**
   * What its write may contain beyond `saw`: what only one of two attempts saw, and what its device
   * merged into it before sending it.
   */
  readonly mayCarry: Set<Edit>
  /** Whether it created the value. `stock` is a field that only the app's second version has. */
  begins: 'no' | 'without stock' | 'with stock'
  /** By this time it was settled what the edit is applied to. */
  madeAtMs: number
  /** When its value expires, in virtual time. */
  expiresAtMs: number
  /** True for an update whose call names `Infinity`. */
  removesExpiry: boolean
  outcome: EditOutcome
  /** True while a later page repeats its call. */
  isBeingRepeated: boolean
  /** When its device first had it on the disk. */
  storedAtMs: number
  /** When its device was first told that a server has it. */
  confirmedAtMs: number
  /** True once a refusal, or a restored backup, has taken it out of its device's view. */
  wasWithdrawn: boolean
  /** True if its tab was frozen or hung during its call. */
  wasHalted: boolean
  /**
   * True if its device has had the chance to notice that a server lost it, and to send it again.
   */
  isRecoverable: boolean
  /** The servers that ever had it on their disks, and since when. */
  readonly holders: Map<PeerId, number>
}

/** How many edits a problem's report lists. */
const reportedEditsMax = 8
const namedMax = 6

interface Span {
  readonly fromMs: number
  untilMs: number
}

export function keyOf({ list, id }: EntryAddress): string {
  return `${list}/${id}`
}

/**
 * True for an edit that overwrites the value that it was applied to. A `create` does too, if
 * another user's write of its id has overtaken it.
 */
export function replaces({ kind }: Edit): boolean {
  return kind !== 'update'
}

/** When a server first had the edit; `Infinity` if none ever had. */
export function receivedAtMs({ holders }: Edit): number {
  return Math.min(...holders.values())
}

/** The causally latest edits: those that none of the others had seen. */
export function newestOf(edits: readonly Edit[]): readonly Edit[] {
  return edits.filter(edit => !edits.some(other => other.saw.has(edit)))
}

/** Of many edits, only the last are named. */
export function namesOf(edits: Iterable<Edit>): string {
  const names = [...edits].map(({ number }) => `#${number}`)
  const earlier = names.length > namedMax ? [`${names.length - namedMax} earlier edits and`] : []
  return [...earlier, ...names.slice(-namedMax)].join(' ') || 'nothing'
}

export class Edits {
  readonly #byMark = new Map<string, Edit>()
  readonly #byKey = new Map<string, Edit[]>()
  /** The times in which a device could exchange nothing. */
  readonly #outages = new Map<PeerId, Span[]>()

  add(
    { device, tab }: Author,
    { list, id }: EntryAddress,
    kind: Edit['kind'],
    nowMs: number
  ): Edit {
    const number = this.#byMark.size + 1
    const edit: Edit = {
      list,
      id,
      number,
      mark: markOf(number),
      device,
      tab,
      kind,
      calledAtMs: nowMs,
      change: {},
      saw: new Set(),
      mayCarry: new Set(),
      begins: 'no',
      madeAtMs: Infinity,
      expiresAtMs: Infinity,
      removesExpiry: false,
      outcome: 'under way',
      isBeingRepeated: false,
      storedAtMs: Infinity,
      confirmedAtMs: Infinity,
      wasWithdrawn: false,
      wasHalted: false,
      isRecoverable: false,
      holders: new Map()
    }
    this.#byMark.set(edit.mark, edit)
    this.#byKey.set(keyOf(edit), [...this.at(edit), edit])
    return edit
  }

  get all(): readonly Edit[] {
    return [...this.#byMark.values()]
  }

  /** The entries of a list that anybody has edited. */
  placesIn(list: List): readonly EntryAddress[] {
    return [...this.#byKey.values()].flatMap(([first]) =>
      first?.list === list ? [{ list, id: first.id }] : []
    )
  }

  /** The edits of one entry, in the order of their calls. */
  at(place: EntryAddress): readonly Edit[] {
    return this.#byKey.get(keyOf(place)) ?? []
  }

  by(device: PeerId): readonly Edit[] {
    return this.all.filter(edit => edit.device === device)
  }

  /** The edits with these marks. Marks that nobody made are left out. */
  marked(marks: readonly string[]): readonly Edit[] {
    return marks.flatMap(mark => this.#byMark.get(mark) ?? [])
  }

  /**
   * Records that a device can exchange nothing from now on. Returns the function that records the
   * end.
   */
  cutOff(device: PeerId, fromMs: number): (untilMs: number) => void {
    const span: Span = { fromMs, untilMs: Infinity }
    this.#outages.set(device, [...(this.#outages.get(device) ?? []), span])
    return untilMs => void (span.untilMs = Math.min(span.untilMs, untilMs))
  }

  isCutOff(device: PeerId, atMs: number): boolean {
    return this.#outageAt(device, atMs) !== undefined
  }

  /**
   * The puts and deletes that may have been applied to a value with `edit` in it, and so may have
   * taken it away.
   */
  replacersOf(edit: Edit): readonly Edit[] {
    return this.at(edit).filter(
      other => replaces(other) && other !== edit && this.mayHaveSeen(other, edit)
    )
  }

  /** The last edits of an entry, one in each line, with the ones that a problem is about. */
  story(place: EntryAddress, about: readonly Edit[]): string {
    const latest = this.at(place).slice(-reportedEditsMax)
    const reported = this.at(place).filter(
      edit => latest.includes(edit) || about.slice(-reportedEditsMax / 2).includes(edit)
    )
    return reported.map(edit => `\n      ${describeEdit(edit)}`).join('')
  }

  /** False only if `edit` cannot have reached the tab of `later` before `later` was made. */
  protected mayHaveSeen(later: Edit, edit: Edit): boolean {
    if (later.tab === edit.tab) return edit.number < later.number
    if (later.device === edit.device) return edit.calledAtMs <= later.madeAtMs
    const leftAtMs = this.#outageAt(edit.device, edit.calledAtMs)?.untilMs ?? edit.calledAtMs
    const heardUntilMs = this.#outageAt(later.device, later.madeAtMs)?.fromMs ?? later.madeAtMs
    return leftAtMs <= heardUntilMs
  }

  #outageAt(device: PeerId, atMs: number): Span | undefined {
    return this.#outages.get(device)?.find(({ fromMs, untilMs }) => fromMs < atMs && atMs < untilMs)
  }
}

export function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(3)} s`
}

export function describeEdit(edit: Edit): string {
  const { number, tab, kind, change, saw, outcome } = edit
  const times = [
    ['stored', edit.storedAtMs],
    ['at a server', receivedAtMs(edit)],
    ['confirmed', edit.confirmedAtMs],
    ['expires', edit.expiresAtMs]
  ] as const
  const what = kind === 'delete' ? '' : ` ${JSON.stringify(change)}`
  const known = times
    .filter(([, atMs]) => atMs < Infinity)
    .map(([name, atMs]) => `, ${name} ${seconds(atMs)}`)
  return (
    `#${number} ${seconds(edit.calledAtMs)} ${tab} ${kind}${what} on top of ` +
    `${namesOf(newestOf([...saw]))}: ${outcome}${known.join('')}`
  )
}
