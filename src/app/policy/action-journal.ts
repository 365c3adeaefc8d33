/**
 * A journal of the last *actions* (commands for a back end) that this device has sent. It lives in
 * the device's own storage, and the outbox calls it.
 *
 * A device queues its actions in one entry, its *inbox*, and a back end stores an *answer* to each.
 * The device then takes the answered action out of the inbox, so the outbox no longer has it. Say
 * that Ada's "submit report" is answered, and the servers are then restored from an older backup.
 * The action's effects are gone, and only this journal still has what she had entered.
 *
 * After a restore, `lost` looks for the journalled actions that are neither in their inbox nor
 * answered. It puts them back into the inbox, marked by the field `lost`. Such an action may have
 * run already, so a back end refuses it. Ada then sees it with its input, and can send it again.
 *
 * An action that is still in its inbox may have lost its answer too, and is then decided again. It
 * is put back as it is. Both kinds get the field `putBackMs`, by which each tab knows that an answer
 * which it has seen before counts no more.
 *
 * A *sender* is one user on one device, and has one inbox.
 */
import { actionRecordMsMax, actionsBytesMax, keptActionsMax } from '../../dynamo/core/limits.ts'
import { partsOf } from '../../dynamo/core/ring/two-part-key.ts'
import { wallTimeMs } from '../../dynamo/core/versions/hybrid-clock.ts'
import { maximalSiblings, type WholeRecord } from '../../dynamo/core/versions/record.ts'
import type {
  FreshRead,
  Journal,
  JournalEnvironment,
  KeyValue
} from '../../store/extension/policy.ts'
import { answersList, inboxScopeOf, inboxList } from '../keys/action-keys.ts'
import { keyBytes } from '../../store/support/key-input.ts'
import { textOf, utf8 } from '../../store/support/text.ts'
import { elementsOf, fieldsOf, jsonOf } from './untrusted-json.ts'

/** The fields of `app/actions/stored.ts` that matter here. */
interface Action {
  readonly id: string
  readonly order: number
  readonly name: string
  readonly input: unknown
  readonly retries?: readonly string[] | undefined
  readonly lost?: string | undefined
  readonly lacks?: string | undefined
}

interface JournalledAction extends Action {
  readonly sender: string
  readonly keptAtMs: number
}

interface Row {
  readonly action: JournalledAction
  readonly value: Uint8Array
}

const rowPrefix = 'sent-action/1/'
const concurrentReadsMax = 16

export class ActionJournal implements Journal {
  readonly #environment: JournalEnvironment
  /**
   * The journal's rows, the latest first. They are loaded lazily, and changes are serialised on
   * this promise.
   */
  #rows: Promise<readonly Row[]> | undefined

  constructor(environment: JournalEnvironment) {
    this.#environment = environment
  }

  /** Adds the actions of an inbox, once the servers have acknowledged its write. */
  keep({ key, value }: KeyValue): void {
    // The key of an inbox is `[list, sender]`.
    const sender = textOf(partsOf(key)?.[1] ?? key) ?? ''
    const keptAtMs = Math.floor(this.#environment.wallMs())
    // An action without a name is left out, because a back end would only refuse it.
    const actions = actionsIn(value)
      .filter(({ name }) => name !== '')
      .map(({ id, order, name, input, retries }) => ({
        id,
        order,
        name,
        input,
        retries,
        sender,
        keptAtMs
      }))
    if (actions.length === 0) return
    this.#rows = (this.#rows ?? this.#load()).then(rows =>
      this.#add(rows, actions).catch(() => rows)
    )
  }

  /**
   * Returns the writes that put actions back into their inboxes, or `undefined` if a read has
   * failed. If the servers still have their earlier decision about a lost action, that decision
   * stands. Otherwise a back end refuses it.
   */
  async lost(restoredAtMs: number, read: FreshRead): Promise<readonly KeyValue[] | undefined> {
    const rows = await (this.#rows ??= this.#load())
    const journalled = rows.map(({ action }) => action).filter(action => this.#isYoung(action))
    const writes = []
    for (const sender of new Set(journalled.map(action => action.sender))) {
      const key = keyBytes([inboxList(inboxScopeOf(sender)), sender])
      if (!this.#environment.mayRead(key)) continue
      // The inbox is read before the answers. An action leaves the inbox only after its answer is
      // stored, so in this order one that is answered meanwhile is found in one place or the other.
      const inbox = await read(key)
      if (inbox === undefined) return undefined
      const inInbox = maximalSiblings(inbox).flatMap(({ value }) => actionsIn(value))
      // An action's `retries` are the ids of the earlier actions that it replaces.
      const retried = new Set([...inInbox, ...journalled].flatMap(({ retries = [] }) => retries))
      const sent = journalled.filter(each => each.sender === sender && !retried.has(each.id))
      // The answers of the actions in the inbox are read too, since a read succeeds only when the
      // device no longer shows an answer that the servers have lost.
      const open = await unsettled(sent, restoredAtMs, read)
      if (open === undefined) return undefined
      const putBack = sent.flatMap((action): Action | readonly never[] => {
        const copies = inInbox.filter(({ id }) => id === action.id)
        if (copies.length > 0) return Object.assign({}, ...copies) as Action
        return open.includes(action) ? { ...action, lost: action.name } : []
      })
      const putBackMs = Math.floor(this.#environment.wallMs())
      if (putBack.length > 0) writes.push({ key, value: inboxOf(putBack, putBackMs) })
    }
    return writes
  }

  /** True if the action's answer cannot have expired yet. */
  #isYoung({ keptAtMs }: JournalledAction): boolean {
    return this.#environment.wallMs() - keptAtMs < actionRecordMsMax
  }

  async #add(rows: readonly Row[], actions: readonly JournalledAction[]): Promise<readonly Row[]> {
    const ids = new Set(rows.map(({ action }) => action.id))
    const added = actions
      .filter(({ id }) => !ids.has(id))
      .map(action => ({ action, value: utf8(JSON.stringify([action])) }))
    const staying = latestThatFit([...rows.filter(({ action }) => this.#isYoung(action)), ...added])
    // An operation without a value deletes its row.
    const operations = [
      ...rows
        .filter(row => !staying.has(row))
        .map(({ action }) => ({ name: rowPrefix + action.id })),
      ...added
        .filter(row => staying.has(row))
        .map(({ action, value }) => ({ name: rowPrefix + action.id, value }))
    ]
    // On a full disk the rows stay in memory, until the page is closed.
    if (operations.length > 0) await this.#environment.write(operations).catch(() => undefined)
    return [...staying]
  }

  async #load(): Promise<readonly Row[]> {
    const rows: Row[] = []
    try {
      for await (const { value } of this.#environment.rows(rowPrefix))
        for (const action of actionsIn(value))
          rows.push({ action: action as JournalledAction, value: value.slice() })
    } catch {
      // The storage has closed or failed, which the outbox's own rows report.
    }
    return rows.sort(latestFirst)
  }
}

const latestFirst = (a: Row, b: Row): number => b.action.order - a.action.order

/**
 * Encodes an inbox that has these actions, with the oldest first. The servers have acknowledged
 * them all, so none waits for earlier work any more. The value of `lost` is the action's name,
 * because that is where readers of an inbox look for the name of a lost action.
 */
function inboxOf(latestToOldest: readonly Action[], putBackMs: number): Uint8Array {
  const marked = latestToOldest.map(({ id, order, name, input, retries, lost, lacks }) => ({
    id,
    order,
    name,
    lost,
    input,
    retries,
    lacks,
    putBackMs
  }))
  // `{ page: 1 }` is the version marker that ends an inbox (`app/actions/inbox-value.ts`).
  return utf8(JSON.stringify([...marked.reverse(), { page: 1 }]))
}

/**
 * Chooses the rows that the journal keeps: those of the latest actions. A restore may put all of
 * them back, so they must fit into half of an inbox, which leaves space for new actions.
 */
function latestThatFit(candidates: Row[]): ReadonlySet<Row> {
  const staying = new Set<Row>()
  let bytes = 0
  for (const row of candidates.sort(latestFirst).slice(0, keptActionsMax)) {
    bytes += row.value.length
    const isLatest = staying.size === 0
    if (isLatest || bytes <= actionsBytesMax / 2) staying.add(row)
  }
  return staying
}

/**
 * Resolves to the actions that have no stored answer, or a refusal from after the restore. Ada's
 * booking may have been accepted and have left her inbox, before the restored servers have found it
 * in their backup and refused it. Resolves to `undefined` if a read has failed.
 */
async function unsettled(
  actions: readonly JournalledAction[],
  restoredAtMs: number,
  read: FreshRead
): Promise<JournalledAction[] | undefined> {
  const isNewRefusal = ({ value, wallTime }: WholeRecord['siblings'][number]): boolean =>
    wallTimeMs(wallTime) >= restoredAtMs && fieldsOf(jsonOf(value))['refusal'] !== undefined
  const found: JournalledAction[] = []
  for (let from = 0; from < actions.length; from += concurrentReadsMax) {
    const batch = actions.slice(from, from + concurrentReadsMax)
    const answers = await Promise.all(
      batch.map(({ sender, id }) => read(keyBytes([answersList(sender), id])))
    )
    if (answers.includes(undefined)) return undefined
    found.push(...batch.filter((_action, at) => answers[at]?.siblings.every(isNewRefusal)))
  }
  return found
}

/** Parses the actions of an inbox. It skips the stubs of answered actions, which have no `id`. */
function actionsIn(value: Uint8Array | undefined): readonly Action[] {
  const elements: readonly Partial<Action>[] = elementsOf(value) ?? []
  return elements.filter(
    (each): each is Action => typeof each.id === 'string' && each.id.length <= 32
  )
}
