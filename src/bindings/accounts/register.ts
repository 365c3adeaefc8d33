/**
 * The key of one row. It changes by the Paxos of `agree`, with two additions (see `README.md`):
 * an agreed state is marked, so that one `get` reads it, and the key of a removed row is deleted.
 */
import { toHex } from '../../core/bytes/bytes.ts'
import { StoreError } from '../../core/errors.ts'
import { agreeCallsMax } from '../../core/limits.ts'
import type { Context } from '../../store/api/keys.ts'
import type { SiblingInfo } from '../../store/api/requests.ts'
import { accountRemovalMark } from '../../support/removal-keys.ts'
import { backoffMs, pause } from '../../support/surroundings.ts'
import { takenOf } from '../agree/agree.ts'
import { compare, includes, type Ballot } from '../agree/ballots.ts'
import { authorOf, empty, majorityOf, merged, Paxos, stateIn, type State } from '../agree/paxos.ts'
import type { Row } from './schema.ts'
import type { Item, Key, Store } from './store.ts'

export interface Stored {
  readonly format: 1
  readonly row: Row
  /** When the store deletes the row by itself, in milliseconds since 1970. */
  readonly expiresAtMs?: number | undefined
  /** A row that a sign-up wrote before its user counts only if that user exists. */
  readonly needsUser?: string | undefined
}

export interface Changed {
  readonly before: Stored | undefined
  readonly after: Stored | undefined
}

/** It runs in each round, after the promise. Returning its argument changes nothing. */
type Change = (old: Stored | undefined) => Promise<Stored | undefined> | Stored | undefined

interface RowState extends State {
  /** `null` after a removal whose proposer may not know yet that it has succeeded. */
  readonly value?: Stored | null | undefined
  readonly isAgreed?: boolean
}

interface Reading {
  readonly state: RowState
  readonly context: Context
  /** A late write has put the bytes of a removed row beside its delete. */
  readonly hasRemains: boolean
}

/** Only a crash or a race leaves ballots without a row. They outlast a server's outage. */
const ballotsKeptMs = 7 * 24 * 3_600_000
/** The first 24 digits of a request id are the caller's, and a delete has its ballot there. */
const digits = { round: 8, ballot: 24, id: 32 }

const looks = { most: 10, firstMs: 10, longestMs: 500 }

interface Line {
  last: Promise<unknown>
  length: number
}

/** The changes of one key in one process take turns, since they would only outbid each other. */
const linesByPeer = new WeakMap<object, Map<string, Line>>()

export class Register {
  readonly #store: Store
  readonly #key: Key
  readonly #isRemoval: boolean

  /** The writes of a removal may use the last reserve of a full server. */
  constructor(store: Store, key: Key, isRemoval = false) {
    this.#store = store
    this.#key = key
    this.#isRemoval = isRemoval
  }

  /** The agreed row. `item` is the key as a majority has just given it in a range. */
  async read(item?: Item): Promise<Stored | undefined> {
    const { state, hasRemains } = item === undefined ? await this.#read() : readingOf(item)
    if (state.isAgreed === true && !hasRemains) return state.value ?? undefined
    return this.#inTurn(() => this.fence())
  }

  /** Reads the row, and makes every change that is under way either count now, or begin again. */
  async fence(): Promise<Stored | undefined> {
    const { state, hasRemains } = await this.#read()
    if (isQuiet(state) && !hasRemains) return state.value ?? undefined
    // It waits for no turn, because two changes may fence each other. So it is an author of its own.
    return (await this.#propose({}, old => old)).after
  }

  /** Gives a change that is under way about two seconds to end. Its proposer may have crashed. */
  async giveWay(): Promise<void> {
    const { surroundings } = this.#store
    for (let look = 1; look <= looks.most && !isQuiet((await this.#read()).state); look++)
      await pause(surroundings, backoffMs(surroundings, look, looks), new AbortController().signal)
  }

  change(change: Change): Promise<Changed> {
    return this.#inTurn(() => this.#propose(linesOf(this.#store), change))
  }

  async #propose(author: object, change: Change): Promise<Changed> {
    const { surroundings } = this.#store
    const proposals: (Changed & { readonly ballot: Ballot })[] = []
    let last!: Reading
    let changed!: Changed
    const paxos = new Paxos<Stored | null>(
      { surroundings, signal: new AbortController().signal },
      {
        read: async () => (last = await this.#read()),
        write: (state, context) => this.#write(state as RowState, context),
        newTieBreaker: () => authorOf(author, surroundings) + toHex(surroundings.randomBytes(2))
      }
    )
    const value = await paxos.propose(async (old, { ballot, lineage }) => {
      // A deleted key has no lineage. But only its remover deletes it, so this call was not that.
      const taken = old
        ? takenOf(proposals, lineage)
        : proposals.find(own => includes(lineage, own.ballot) === true)
      changed = taken ?? { before: old ?? undefined, after: await change(old ?? undefined) }
      if (changed.after === changed.before) return old
      proposals.push({ ...changed, ballot })
      return taken === undefined ? (changed.after ?? null) : old
    })
    const isRemover = changed.before !== undefined && changed.after === undefined
    const isGone = value === undefined || (value === null && isRemover)
    // The change has taken effect. If this fails, the next reader marks the state.
    await (isGone ? this.#delete(last) : this.#mark(last)).catch(() => undefined)
    return changed
  }

  async #mark({ state, context }: Reading): Promise<void> {
    const { siblings } = await this.#write({ ...state, isAgreed: true }, context)
    if (siblings > 1 && (await this.#read()).hasRemains) await this.fence()
  }

  async #delete({ state, context }: Reading): Promise<void> {
    const { peer } = this.#store
    const [round, tieBreaker] = state.accepted
    const ballot = round.toString(16).padStart(digits.round, '0') + tieBreaker
    const requestId = ballot.padEnd(digits.id, '0')
    await peer.delete(this.#key, context, { ...majorityOf(peer).write, requestId })
  }

  #write(state: RowState, context: Context | null): Promise<{ readonly siblings: number }> {
    const { peer, surroundings } = this.#store
    const expiresAt = state.value
      ? (state.value.expiresAtMs ?? Infinity)
      : Math.ceil(surroundings.wallMs()) + ballotsKeptMs
    const text = JSON.stringify(state) + (this.#isRemoval ? accountRemovalMark : '')
    return peer.put(this.#key, context, text, { ...majorityOf(peer).write, expiresAt })
  }

  async #read(): Promise<Reading> {
    const { peer } = this.#store
    return readingOf(await peer.get(this.#key, majorityOf(peer).read))
  }

  async #inTurn<Result>(work: () => Promise<Result>): Promise<Result> {
    const [lines, name] = [linesOf(this.#store), JSON.stringify(this.#key)]
    const line = lines.get(name) ?? { last: Promise.resolve(), length: 0 }
    if (line.length >= agreeCallsMax)
      throw new StoreError(
        'ERR_OVERLOADED',
        `${agreeCallsMax} changes wait for this row already. Try again in a moment.`
      )
    const working = line.last.then(work, work)
    lines.set(name, Object.assign(line, { last: working, length: line.length + 1 }))
    try {
      return await working
    } finally {
      if (--line.length === 0) lines.delete(name)
    }
  }
}

const isQuiet = ({ isAgreed, promised, accepted }: RowState): boolean =>
  isAgreed === true && compare(promised, accepted) === 0

function linesOf({ peer }: Store): Map<string, Line> {
  const lines = linesByPeer.get(peer) ?? new Map<string, Line>()
  linesByPeer.set(peer, lines)
  return lines
}

function readingOf({ siblings, context }: Omit<Item, 'itemText'>): Reading {
  const states: readonly RowState[] = [
    { ...empty, value: undefined, isAgreed: true },
    ...siblings.flatMap(stateOf)
  ]
  const highest = states.reduce(merged, empty) as RowState
  const agreed = states.find(
    ({ isAgreed, accepted }) => isAgreed === true && compare(accepted, highest.accepted) === 0
  )
  const state = { ...(agreed ?? highest), promised: highest.promised }
  if (state.value && (state.value.format as number) !== 1)
    throw new StoreError(
      'ERR_STORE_VERSION',
      'A later release has written this account. Upgrade dynamesh.'
    )
  return { state, context, hasRemains: !state.value && states.some(({ value }) => value) }
}

function stateOf({ value, expiresAt, requestId }: SiblingInfo): readonly RowState[] {
  if (value !== undefined) return [stateIn(value) as RowState]
  if (expiresAt !== undefined) return []
  const round = Number.parseInt(requestId.slice(0, digits.round), 16)
  const ballot: Ballot = [round, requestId.slice(digits.round, digits.ballot)]
  return [{ promised: ballot, accepted: ballot, isAgreed: true }]
}
