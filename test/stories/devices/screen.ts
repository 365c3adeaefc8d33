/**
 * Checks monotonic reads. A *screen* is a live query of the simulated app. It shows one entry, a
 * whole list, or the first entries of a list. It remembers which edits (`edits.ts`) its user has
 * seen, also across reloads. Such an edit must not disappear, and a deleted one must not return.
 *
 * Most of this file decides when such a step back is allowed, as after a failed write. An *excuse*
 * is a known anomaly that is counted and tolerated (`scene.ts`). The *leader* is the tab that runs
 * the peer for all tabs of its device.
 *
 * The main path is `#show`, which gets each snapshot, then `#compare` for each entry, and
 * `#checkSoon`, which reports what is still unexplained a moment later. A tab *halts* when it is
 * frozen or hangs. A snapshot is *current* if it is from the owners, and otherwise *kept*.
 */
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import { writeOf } from '../../../src/dynamo/core/versions/order.ts'
import type {
  DataTypeCollection,
  LiveEntries,
  LiveEntry
} from '../../../src/store/api/collections.ts'
import { marksIn, type List, type Value } from './app.ts'
import {
  keyOf,
  namesOf,
  newestOf,
  receivedAtMs,
  replaces,
  type Author,
  type Edit,
  type EntryAddress
} from './edits.ts'
import type { Excuse, Scene } from './scene.ts'
import { isOverdue, type ValueChecks } from './value-checks.ts'

/** What a screen shows: the entry `id`, or else the first `limit` entries of the list. */
export interface Subject {
  readonly list: List
  /** For one entry. */
  readonly id?: string
  readonly limit?: number
}

/** What a screen shows at one moment. */
interface Snapshot {
  readonly values: ReadonlyMap<string, Value>
  readonly isCurrent: boolean
  /** False for a list of which the device knows only a part. */
  readonly isWhole: boolean
  /**
   * If the list has further pages, the last id shown. The snapshot says nothing about later ones.
   */
  readonly lastId: string | undefined
}

/**
 * What the user has seen of one entry: since when each edit is shown, and since when each earlier
 * one is gone.
 */
interface ShownHistory {
  readonly shown: Map<Edit, number>
  readonly gone: Map<Edit, number>
}

interface Period {
  readonly fromMs: number
  readonly untilMs: number
}

/**
 * A caller hears of a failure only when the write is off the disk again, which takes a few of its
 * operations.
 */
const failureReportedWithinMs = 100
/**
 * How long a list that has just been opened may still be growing: the time for a message to the
 * leading tab and its answer.
 */
const growsForMs = 20

export class Screen {
  readonly subject: Subject
  readonly name: string
  readonly #scene: Scene
  readonly #checks: ValueChecks
  readonly #device: PeerId
  readonly #tab: string
  /**
   * The periods in which the screen got changes from a leader that may not have stored them. Such
   * changes may be rolled back. If a period has an `excuse`, that rollback is counted.
   */
  readonly #rollbackPeriods: (Period & { readonly excuse: Excuse | undefined })[] = []
  /** The time in which its tab hung as the leader and was replaced, until it is current again. */
  #deposedPeriod: Period | undefined
  readonly #histories = new Map<string, ShownHistory>()
  #snapshot: Snapshot | undefined
  #unsubscribe: (() => void) | undefined
  #openedAtMs = 0
  readonly #isHalted: () => boolean
  readonly #haveTabsChangedSince: (sinceMs: number) => boolean

  /** `isHalted` is true while its tab is frozen or hangs. */
  constructor(
    scene: Scene,
    checks: ValueChecks,
    { device, tab }: Author,
    subject: Subject,
    isHalted: () => boolean,
    haveTabsChangedSince: (sinceMs: number) => boolean
  ) {
    const { list, id, limit } = subject
    this.#isHalted = isHalted
    this.#haveTabsChangedSince = haveTabsChangedSince
    this.#scene = scene
    this.#checks = checks
    this.#device = device
    this.#tab = tab
    this.subject = subject
    const range = limit === undefined ? 'all' : `the first ${limit}`
    const part = id === undefined ? range : `${id} in`
    this.name = `${tab}'s screen of ${part} ${list}`
  }

  get isOpen(): boolean {
    return this.#unsubscribe !== undefined
  }

  /** True while it says that it shows what the owners have. */
  get isCurrent(): boolean {
    return this.#snapshot?.isCurrent === true && this.#snapshot.isWhole
  }

  /**
   * `isAlive` turns false when the page is gone. Whatever its code does after that, nobody sees.
   */
  open(collection: DataTypeCollection<Value>, isAlive: () => boolean): void {
    const { id, limit } = this.subject
    this.#openedAtMs = this.#scene.nowMs
    const show = (snapshot: Snapshot | undefined): void =>
      isAlive() ? this.#show(snapshot) : undefined
    this.#unsubscribe =
      id === undefined
        ? collection.live({ limit }).subscribe(entries => show(this.#snapshotOfList(entries)))
        : collection.liveEntry(id).subscribe(entry => show(snapshotOfEntry(id, entry)))
  }

  close(): void {
    this.#unsubscribe?.()
    this.#unsubscribe = undefined
    this.#snapshot = undefined
  }

  /**
   * Forgets what has appeared or disappeared since `sinceMs`: the device may not have stored it.
   */
  forget(sinceMs: number): void {
    for (const { shown, gone } of this.#histories.values())
      for (const times of [shown, gone])
        for (const [edit, atMs] of times) if (atMs >= sinceMs) times.delete(edit)
  }

  /** Allows a rollback of the changes shown in this period, except for its own tab's edits. */
  allowRollback(fromMs: number, untilMs: number, excuse?: Excuse): void {
    this.#rollbackPeriods.push({ fromMs, untilMs, excuse })
  }

  /**
   * Call when its tab wakes after it hung as the leader in this period, and another tab has taken
   * over.
   */
  wokeDeposed(fromMs: number, untilMs: number): void {
    this.#deposedPeriod = { fromMs: this.#deposedPeriod?.fromMs ?? fromMs, untilMs }
  }

  forbidRollbacks(): void {
    this.#rollbackPeriods.length = 0
  }

  /** True if the screen now says whether this entry exists, and what it is. */
  covers({ list, id }: EntryAddress): boolean {
    const snapshot = this.#snapshot
    if (snapshot === undefined || list !== this.subject.list || id !== (this.subject.id ?? id))
      return false
    return snapshot.values.has(id) || (snapshot.isWhole && id <= (snapshot.lastId ?? id))
  }

  valueAt({ id }: EntryAddress): Value | undefined {
    return this.#snapshot?.values.get(id)
  }

  /** The edits that it shows of an entry, or showed last. */
  editsAt({ list, id }: EntryAddress): readonly Edit[] {
    return list === this.subject.list ? [...(this.#histories.get(id)?.shown.keys() ?? [])] : []
  }

  #snapshotOfList(list: LiveEntries<Value>): Snapshot | undefined {
    if (!list.isKnown) return undefined
    const { entries, unreadable, from, next } = list
    const { limit = Infinity } = this.subject
    const ids = entries.map(({ id }) => id)
    if (
      unreadable.length > 0 ||
      ids.length > limit ||
      ids.join() !== [...new Set(ids)].sort().join()
    )
      this.#scene.found(
        'INVENTED',
        `${this.name} has the entries ${ids.join()}, and ${unreadable.length} that cannot be read`
      )
    return {
      values: new Map(entries.map(({ id, value }) => [id, value])),
      isCurrent: from === 'owners',
      isWhole: list.isWhole,
      lastId: ids.length === limit || next !== undefined ? (ids.at(-1) ?? '') : undefined
    }
  }

  #show(snapshot: Snapshot | undefined): void {
    const before = this.#snapshot
    this.#snapshot = snapshot
    if (snapshot === undefined) return
    this.#recordSource(snapshot, before)
    const { list } = this.subject
    this.#scene.trace(this.#tab, () => `${this.name} shows ${describeSnapshot(snapshot)}`)
    // In a follower tab, a list that has just been opened starts from the rows of another open
    // screen, and grows from there. Meanwhile it may lack an entry, but says that it has further
    // pages.
    const isGrowing =
      this.#tab !== this.#device && this.#scene.nowMs < this.#openedAtMs + growsForMs
    for (const id of new Set([...snapshot.values.keys(), ...this.#histories.keys()])) {
      const value = snapshot.values.get(id)
      if (value !== undefined && value === before?.values.get(id)) continue
      // A list without a limit may begin with a first page. Apart from that, even a part of it must
      // not lose an entry.
      const mustBeCompared =
        this.subject.limit === undefined &&
        (snapshot.lastId === undefined || (before?.values.has(id) === true && !isGrowing))
      if (mustBeCompared || this.covers({ list, id })) this.#compare({ list, id }, value)
    }
  }

  /** Notes where a snapshot comes from, because that decides which rollbacks are allowed. */
  #recordSource(snapshot: Snapshot, before: Snapshot | undefined): void {
    // A disk that is full frees space by evicting cached copies. A page that starts has only the
    // disk, and so has a new leading tab. Its list then says that it is not whole.
    const isFromDisk =
      before === undefined ||
      (before.isWhole && !snapshot.isWhole && this.#haveTabsChangedSince(this.#openedAtMs))
    if (isFromDisk && this.#scene.hadFailingDisk(this.#device)) this.forget(0)
    const { nowMs } = this.#scene
    // A screen that is opened during a change of tabs begins with what the last leader has sent.
    const isFromLastLeader = before === undefined && this.#haveTabsChangedSince(nowMs)
    if (isFromLastLeader && this.#scene.hadFailingDisk(this.#device))
      this.allowRollback(nowMs, nowMs, 'unstored')
    const isCurrentAgain = snapshot.isCurrent && before?.isCurrent === false
    if (isCurrentAgain && nowMs > (this.#deposedPeriod?.untilMs ?? 0))
      this.#deposedPeriod = undefined
  }

  /**
   * Compares what the screen now shows of an entry with what its user has seen. Edits that are
   * `missing` or have `reappeared` go to `#checkSoon`, unless one of the rules here allows that.
   */
  #compare(place: EntryAddress, value: Value | undefined): void {
    const scene = this.#scene
    const edits = this.#checks.editsIn(place, value, `on ${this.name}`)
    if (scene.misjudgesExpiry(this.#device, place.list)) return
    const history = this.#histories.get(place.id) ?? {
      shown: new Map<Edit, number>(),
      gone: new Map<Edit, number>()
    }
    this.#histories.set(place.id, history)
    const { shown, gone } = history
    const missing = [...shown.keys()].filter(edit => !edits.includes(edit))
    // Concurrent values expire together, so one that arrives late brings an overdue one back.
    const isRevived = (edit: Edit): boolean =>
      (isOverdue([edit], scene.nowMs + 1) || this.#checks.mayHaveExpiredWithPut(edit)) &&
      !isOverdue(edits, scene.nowMs)
    // An edit that wins over a delete brings back all edits that it contains. If the winning edit
    // is this tab's own, its call must have begun before the delete was shown.
    const isCarried = (edit: Edit): boolean =>
      edits.some(
        other =>
          other.mayCarry.has(edit) &&
          (other.tab !== this.#tab || other.calledAtMs <= (gone.get(edit) ?? 0))
      )
    const reappeared = newestOf(edits).filter(
      edit => gone.has(edit) && !isRevived(edit) && !isCarried(edit)
    )
    const lost = this.#unexplainedLosses(missing, shown)
    const undeleted = this.#unexplainedReturns(reappeared, edits, gone)
    if (lost.length + undeleted.length > 0) this.#checkSoon(place, edits, lost, undeleted)
    for (const edit of missing) {
      shown.delete(edit)
      if (lost.includes(edit) && this.#mustStayGone(edit)) gone.set(edit, scene.nowMs)
    }
    for (const edit of edits) {
      gone.delete(edit)
      if (!shown.has(edit)) shown.set(edit, scene.nowMs)
    }
  }

  /** True if an edit that has left the screen has left it for good, and not by a rollback. */
  #mustStayGone(edit: Edit): boolean {
    return this.#checks.mayBeGone(edit) && !this.#mayBeRolledBack(edit)
  }

  /** Returns the `missing` edits whose disappearance no rule or excuse allows. */
  #unexplainedLosses(missing: readonly Edit[], shown: ShownHistory['shown']): readonly Edit[] {
    // An edit that the screen got together with a later one is stored with that one, or not at all.
    const cameWith = (edit: Edit): readonly Edit[] =>
      missing.filter(other => other.saw.has(edit) && shown.get(other) === shown.get(edit))
    const isExplained = (edit: Edit): boolean =>
      this.#isRollbackAllowed(shown.get(edit)) ||
      this.#mayHaveFailedUnheard(edit) ||
      this.#goesWithOwnEdit(edit, missing, shown) ||
      this.#mayBeReplacedByRead(edit, shown.get(edit)) ||
      this.#isExcused(shown.get(edit), [edit, ...cameWith(edit)], !this.#mayDisappear(edit))
    return missing.filter(edit => this.#outlastsLeader(edit) || !isExplained(edit))
  }

  /** Returns the `reappeared` edits whose return no rule or excuse allows. */
  #unexplainedReturns(
    reappeared: readonly Edit[],
    edits: readonly Edit[],
    gone: ShownHistory['gone']
  ): readonly Edit[] {
    const scene = this.#scene
    const copied = reappeared.filter(edit => this.#isSecondCopy(edit))
    if (copied.length > 0) scene.excuse('secondCopy')
    const beside = reappeared.filter(edit => this.#staysBesidePut(edit, edits, gone.get(edit)))
    if (beside.length > 0) scene.excuse('blindPut')
    return reappeared.filter(
      edit =>
        !copied.includes(edit) &&
        !beside.includes(edit) &&
        !this.#isRollbackAllowed(gone.get(edit)) &&
        !this.#isExcused(gone.get(edit), scene.edits.replacersOf(edit), !this.#mayReappear(edit))
    )
  }

  /** True if an excuse applies. It is counted only if it `isNeeded`, since no other rule applies. */
  #isExcused(atMs: number | undefined, causes: readonly Edit[], isNeeded: boolean): boolean {
    const excuse = this.#excuseFor(atMs, causes)
    if (excuse !== undefined && isNeeded) this.#scene.excuse(excuse)
    return excuse !== undefined
  }

  /**
   * Reports a step back, unless it is explained soon. The report that an edit has failed, or was
   * refused, may follow its disappearance by a moment, or by as long as a slow disk takes or a tab
   * is halted.
   */
  #checkSoon(
    place: EntryAddress,
    edits: readonly Edit[],
    missing: readonly Edit[],
    reappeared: readonly Edit[]
  ): void {
    const scene = this.#scene
    const shows = `${this.name} (${this.#snapshot?.isCurrent === true ? 'current' : 'kept'}) shows`
    let wasHalted = false
    const check = (): void => {
      wasHalted ||=
        this.#isHalted() || this.#haveTabsChangedSince(scene.nowMs - failureReportedWithinMs)
      const lost = missing.filter(edit => !this.#mayDisappear(edit))
      const undeleted = reappeared.filter(edit => !this.#mayReappear(edit))
      const isSteppingBack = lost.length + undeleted.length > 0
      const mayReportBeLate = (): boolean =>
        (this.#hasSlowDisk() || wasHalted) &&
        scene.edits.at(place).some(edit => this.#isPendingOnDevice(edit))
      if (isSteppingBack && mayReportBeLate())
        return scene.cluster.time.after(failureReportedWithinMs, check)
      if (lost.length > 0)
        scene.found(
          'BACKWARDS',
          `${shows} ${namesOf(edits)}, and no more ${namesOf(lost)}`,
          place,
          lost
        )
      if (undeleted.length > 0)
        scene.found('UNDELETED', `${shows} ${namesOf(undeleted)} again`, place, undeleted)
    }
    scene.cluster.time.after(failureReportedWithinMs, check)
  }

  /** True for an edit of this tab that the next leader has, or will get from this tab again. */
  #outlastsLeader({ tab, outcome, storedAtMs }: Edit): boolean {
    const isStored = storedAtMs < Infinity && !this.#scene.hadFailingDisk(this.#device)
    return tab === this.#tab && (outcome === 'under way' || isStored)
  }

  /**
   * True for another user's edit that came and went with a write of this tab. The watches of a tab
   * wait for the writes that it repeats, and such a write may bring that edit to the screen and
   * take it away again. Whether the write itself may go is checked separately.
   */
  #goesWithOwnEdit(edit: Edit, missing: readonly Edit[], shown: ShownHistory['shown']): boolean {
    const hasBrought = (own: Edit): boolean =>
      own.tab === this.#tab &&
      own.outcome !== 'accepted' &&
      own.saw.has(edit) &&
      shown.get(own) === shown.get(edit)
    const isExplained =
      missing.some(hasBrought) &&
      this.#haveTabsChangedSince(this.#scene.nowMs) &&
      !this.#mayDisappear(edit)
    if (isExplained) this.#scene.excuse('failedRepeat')
    return isExplained
  }

  /**
   * True for an edit that a read may have replaced. Say that Ben's browser has sent his edit to
   * this device while it could reach no server, and has then been cut off. If this device reads the
   * entry while the screen is closed, the servers' answer replaces its copy. An edit stands for
   * that read, because it begins with one.
   */
  #mayBeReplacedByRead(edit: Edit, shownAtMs = Infinity): boolean {
    const { edits } = this.#scene
    const untilMs = Math.min(this.#openedAtMs, receivedAtMs(edit))
    const hasRead = ({ device, calledAtMs }: Edit): boolean =>
      device === this.#device &&
      isWithin({ fromMs: shownAtMs, untilMs }, calledAtMs) &&
      edits.isCutOff(edit.device, calledAtMs)
    const isExplained =
      edit.device !== this.#device && edits.at(edit).some(hasRead) && !this.#mayDisappear(edit)
    if (isExplained) this.#scene.excuse('unsentWrite')
    return isExplained
  }

  /**
   * True for a pending edit that may have failed unnoticed. A halted tab misses the failure of its
   * call, and may repeat that call with success.
   */
  #mayHaveFailedUnheard(edit: Edit): boolean {
    const scene = this.#scene
    return (
      this.#isPendingOnDevice(edit) &&
      scene.mayHaveFailed(edit) &&
      this.#haveTabsChangedSince(scene.nowMs)
    )
  }

  #isPendingOnDevice(edit: Edit): boolean {
    return edit.device === this.#device && edit.outcome === 'under way'
  }

  /**
   * True if the screen got a change at `atMs` from a leader in that leader's last second. No screen
   * need keep such a change. The default of -1 lies in no period.
   */
  #isRollbackAllowed(atMs = -1): boolean {
    return this.#rollbackPeriods.some(
      period => period.excuse === undefined && isWithin(period, atMs)
    )
  }

  /**
   * The excuse, if any, for undoing what the screen has shown since `atMs`. `causes` are the edits
   * whose effect it showed.
   */
  #excuseFor(atMs = -1, causes: readonly Edit[] = []): Excuse | undefined {
    const excuse = this.#rollbackPeriods.find(period => isWithin(period, atMs))?.excuse
    const deposed = this.#deposedPeriod
    if (excuse !== undefined || deposed === undefined) return excuse
    // Ada's tab hung as the leader, and missed the edits that the owners got meanwhile. If a further
    // fault keeps her screen from the owners, the screen may go on without those edits.
    const cameMeanwhile = (edit: Edit): boolean =>
      isWithin(deposed, edit.kind === 'delete' ? edit.confirmedAtMs : receivedAtMs(edit))
    const isCutOff =
      this.#snapshot?.isCurrent === false && this.#scene.faultsOf(this.#device, deposed.fromMs) > 1
    return isCutOff && causes.some(cameMeanwhile) ? 'deposed' : undefined
  }

  /**
   * True if this device is cut off, and has stored its edit under another dot than a server had
   * given it. Only the owners know that the two are one write.
   */
  #isSecondCopy(edit: Edit): boolean {
    const { cluster, edits, nowMs } = this.#scene
    if (edit.device !== this.#device || !edits.isCutOff(this.#device, nowMs)) return false
    const own = cluster
      .copy(this.#device, keyOf(edit))
      ?.siblings.find(
        ({ value }) => value instanceof Uint8Array && marksIn(value).includes(edit.mark)
      )
    return [...edit.holders.keys()].some(server => {
      const copy = cluster.copy(server, keyOf(edit))
      const first = own && copy && writeOf(copy, own.request)
      return first !== undefined && first.dot.actor !== own?.dot.actor
    })
  }

  /**
   * True for an edit that returns beside a put of this tab. A put hides its entry's value during
   * its call. If its tab halts, the leader writes it without that tab, and replaces only what the
   * put had seen.
   */
  #staysBesidePut(edit: Edit, edits: readonly Edit[], goneAtMs = -1): boolean {
    return edits.some(
      put =>
        put.kind === 'put' &&
        put.tab === this.#tab &&
        put.wasHalted &&
        !put.saw.has(edit) &&
        isWithin({ fromMs: put.calledAtMs, untilMs: put.confirmedAtMs }, goneAtMs)
    )
  }

  #hasSlowDisk(): boolean {
    return this.#scene.cluster.peer(this.#device).storage.slowness > 1
  }

  /**
   * True if the run's history lets this edit leave the screen: it may be gone for good, or it or an
   * edit that it depends on may be rolled back.
   */
  #mayDisappear(edit: Edit): boolean {
    const { edits } = this.#scene
    const mayBeRolledBack = (other: Edit): boolean => this.#mayBeRolledBack(other)
    // A value that was shown only because a later edit contained it goes with that edit.
    const carriers = edits.at(edit).filter(other => other.saw.has(edit))
    // A failing disk keeps no copies. All that the device then has of the value may be an own edit,
    // which may yet fail or be refused.
    const isLastCopy = (own: Edit): boolean =>
      own.device === this.#device &&
      (own.wasWithdrawn || own.outcome === 'in doubt') &&
      this.#scene.hadFailingDisk(this.#device)
    return (
      this.#checks.mayBeGone(edit) ||
      mayBeRolledBack(edit) ||
      edits.replacersOf(edit).some(mayBeRolledBack) ||
      carriers.some(each => this.#scene.mayBeDestroyed(each) || isLastCopy(each))
    )
  }

  /**
   * True if this edit may come back, because it or an edit that has replaced it may have been
   * rolled back.
   */
  #mayReappear(edit: Edit): boolean {
    const replacers = this.#scene.edits
      .at(edit)
      .filter(other => replaces(other) && other.madeAtMs >= edit.calledAtMs)
    return this.#mayBeRolledBack(edit) || replacers.some(other => this.#mayBeRolledBack(other))
  }

  /**
   * True for an edit that this device may show and then roll back: its own that has failed, or one
   * that a server has lost.
   */
  #mayBeRolledBack(edit: Edit): boolean {
    const isInDoubt = edit.outcome === 'in doubt'
    const mayHaveFailed =
      edit.device === this.#device
        ? edit.wasWithdrawn || isInDoubt || edit.outcome === 'void'
        : isInDoubt && edit.holders.size === 0
    return mayHaveFailed || this.#scene.mayBeDestroyed(edit)
  }
}

function isWithin({ fromMs, untilMs }: Period, atMs: number): boolean {
  return fromMs <= atMs && atMs <= untilMs
}

function snapshotOfEntry(
  id: string,
  { isKnown, value, from }: LiveEntry<Value>
): Snapshot | undefined {
  if (!isKnown) return undefined
  return {
    values: new Map(value === undefined ? [] : [[id, value]]),
    isCurrent: from === 'owners',
    isWhole: true,
    lastId: undefined
  }
}

function describeSnapshot({ values, isCurrent, isWhole }: Snapshot): string {
  const entries = [...values].map(
    ([id, { marks }]) => `${id}=${marks.join('').replaceAll('~~', ',').replaceAll('~', '')}`
  )
  return (
    `${entries.join(' ') || 'nothing'} ` +
    `(${isCurrent ? 'current' : 'kept'}${isWhole ? '' : ', a part'})`
  )
}
