/**
 * A minimal store behind a control socket: a Map with true siblings, whose contexts are lists of
 * dots. Tests of the command line use it where the ring does not matter; tests with real processes
 * use real peers.
 */
import assert from 'node:assert'
import { decodeUtf8 } from '../../../src/dynamo/core/bytes/codec.ts'
import { compareBytes, toHex } from '../../../src/dynamo/core/bytes/bytes.ts'
import type { ControlledPeer } from '../../../src/platforms/nodejs/control/controlled-peer.ts'
import { keyBytes } from '../../../src/store/support/key-input.ts'
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import { StoreError } from '../../../src/dynamo/core/errors.ts'
import type { MoveProgress } from '../../../src/dynamo/protocol/machine/move-progress.ts'
import type { ChangePlan, MemberInfo } from '../../../src/store/api/members.ts'
import type { RingHealth } from '../../../src/dynamo/core/ring/change-plan.ts'
import type { Context, ContextInput, KeyInput, ValueInput } from '../../../src/store/api/keys.ts'
import type { GetResult, SiblingInfo } from '../../../src/store/api/requests.ts'
import type { KeyInfo, PeerStatus } from '../../../src/store/api/status.ts'

const nothing = { partitions: 0, partitionsDone: 0, bytes: 0, bytesDone: 0 }
const noMoves: MoveProgress = { give: nothing, take: nothing }

const WRITER = '12D3KooWSmallStoreWriterPeerId000000000000000000000001'

/**
 * A store of one process. `fail` makes the next calls reject; `hold` makes puts wait until they are
 * aborted or released.
 */
export class SmallStore {
  fail: StoreError | undefined
  hold = false
  /** Resolves when a put is being held. */
  held: Promise<void>
  readonly lastOptions: object[] = []
  readonly noMoves = noMoves
  /** How far a change of the ring has come. */
  moves = (): MoveProgress => noMoves
  links: PeerStatus['links'] = []
  /** What its plans say, other than the usual. */
  planned: Partial<ChangePlan> = {}
  /** Members beside this one. */
  others: readonly MemberInfo[] = []
  readonly #records = new Map<string, SiblingInfo[]>()
  #counter = 0
  #onHeld: () => void = () => {}
  /** Lets the put that is held go on. */
  release: () => void = () => {}

  constructor() {
    this.held = new Promise(resolve => {
      this.#onHeld = resolve
    })
  }

  readonly peer: ControlledPeer = {
    top: () => assert.fail('top needs a real peer'),
    lists: () => assert.fail('lists needs a real peer'),
    range: () => assert.fail('range needs a real peer'),
    changes: () => assert.fail('changes needs a real peer'),
    compact: () => assert.fail('compact needs a real peer'),
    repair: () => assert.fail('repair needs a real peer'),
    get: async (key, options) => this.#get(key, options ?? {}),
    put: async (key, before, value, options) => {
      this.lastOptions.push(options ?? {})
      if (this.hold) await this.#untilAborted(options?.signal)
      const dot = this.#write(bytesOf(key), before, bytesOf(value))
      const siblings = this.#siblings(bytesOf(key)).length
      const context = contextOf(`${dotsOf(before).join(',')},${dot}`)
      return {
        context,
        acknowledged: [WRITER],
        hinted: [],
        durable: true,
        coordinator: WRITER,
        requestId: '0'.repeat(32),
        dot,
        siblings,
        w: 1,
        n: 1
      }
    },
    delete: async (key, context) => {
      const existed = this.#siblings(bytesOf(key)).some(sibling => sibling.value !== undefined)
      const dot = this.#write(bytesOf(key), context, undefined)
      return { existed, durable: true, context: contextOf(dot) }
    },
    keys: options => this.#keys(options),
    members: () => [
      {
        peerId: WRITER,
        self: true,
        status: 'up',
        reachability: 'self',
        weight: 4,
        durable: true,
        zone: 'eu-west',
        replicaId: '0123456789abcdef',
        incarnation: 1,
        addresses: ['/ip4/127.0.0.1/tcp/4301'],
        connection: undefined,
        partitionsOwned: 8
      },
      ...this.others
    ],
    ring: () => ({
      digest: '0123456789abcdef',
      partitions: 8,
      replicas: 3,
      owners: Array.from({ length: 8 }, () => [WRITER]),
      warnings: ['Only 1 peer.']
    }),
    place: key => ({
      key: bytesOf(key),
      position: '0'.repeat(32),
      partition: 5,
      owners: [WRITER],
      preferenceList: [WRITER]
    }),
    status: () => ({ ...status, moves: this.moves(), links: this.links }),
    planChange: change => {
      if (this.fail !== undefined) throw this.fail
      this.lastOptions.push(change)
      return {
        ...plan,
        ...this.planned,
        joining: (change.join ?? []).map((_, index) => `newcomer-${index + 1}`),
        evicted: change.evict ?? [],
        leaving: change.leave ?? []
      }
    },
    evict: async (peer, options) => {
      this.lastOptions.push({ peer, ...options })
      if (this.fail !== undefined) throw this.fail
      return { peerId: peer, changed: true }
    },
    expireTickets: async peerId => ({ peerId, confirmed: true, warnings: [] }),
    revoke: async (peer, options) => {
      this.lastOptions.push({ peer, ...options })
      return { peerId: peer, changed: true, confirmed: true, warnings: [] }
    },
    export: () => {
      throw new StoreError('ERR_IO', 'This store makes no backups.')
    },
    import: () => Promise.reject(new StoreError('ERR_IO', 'This store takes no backups.')),
    leave: async options => {
      if (this.hold) await this.#untilAborted(options?.signal)
    }
  }

  async #get(key: KeyInput, options: object): Promise<GetResult> {
    this.lastOptions.push(options)
    if (this.fail !== undefined) throw this.fail
    if (bytesOf(key).length === 0)
      throw new StoreError('ERR_KEY_EMPTY', 'A key has at least one byte.')
    const siblings = this.#siblings(bytesOf(key))
    const values = siblings.flatMap(sibling => (sibling.value === undefined ? [] : [sibling.value]))
    const context = contextOf(siblings.map(sibling => sibling.dot).join(',') || 'none')
    return {
      values,
      texts: values.map(decodeUtf8),
      siblings,
      context,
      from: 'owners',
      replied: [WRITER],
      r: 1,
      n: 1
    }
  }

  #siblings(key: Uint8Array): SiblingInfo[] {
    return this.#records.get(toHex(key)) ?? []
  }

  #write(key: Uint8Array, context: ContextInput, value: Uint8Array | undefined): string {
    if (this.fail !== undefined) throw this.fail
    const covered = dotsOf(context)
    const dot = `${'a'.repeat(24)}:${++this.#counter}`
    const sibling: SiblingInfo = {
      value,
      text: value === undefined ? undefined : decodeUtf8(value),
      writer: WRITER,
      writerReplica: '0123456789abcdef',
      wallTimeMs: 1_700_000_000_000,
      hybridTime: 1_700_000_000_000 * 1024,
      expiresAt: undefined,
      requestId: `${this.#counter}`.padStart(32, '0'),
      dot
    }
    this.#records.set(toHex(key), [
      ...this.#siblings(key).filter(other => !covered.includes(other.dot)),
      sibling
    ])
    return dot
  }

  async *#keys(options: Parameters<ControlledPeer['keys']>[0]): AsyncIterable<KeyInfo> {
    const prefix = options?.prefix === undefined ? '' : toHex(bytesOf(options.prefix))
    const keys = [...this.#records.keys()]
      .filter(key => key.startsWith(prefix))
      .map(key => Buffer.from(key, 'hex'))
      .toSorted(compareBytes)
    for (const key of keys.slice(0, options?.limit ?? keys.length)) {
      const siblings = this.#siblings(key)
      const bytes = siblings.reduce((sum, sibling) => sum + (sibling.value?.length ?? 0), 0)
      yield {
        key,
        text: decodeUtf8(key),
        siblings: siblings.length,
        bytes,
        owned: true,
        deleted: siblings.every(sibling => sibling.value === undefined),
        hash: '0123456789abcdef'
      }
    }
  }

  #untilAborted(signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      this.release = resolve
      const error = new StoreError('ERR_ABORTED', 'The put was given up.', {
        outcome: 'indeterminate',
        details: { requestId: 'ab'.repeat(16) }
      })
      signal?.addEventListener('abort', () => reject(error), { once: true })
      this.#onHeld()
    })
  }
}

function contextOf(dots: string): Context {
  return new TextEncoder().encode(dots)
}

function dotsOf(context: ContextInput): readonly string[] {
  return context === undefined || context === null ? [] : Buffer.from(context).toString().split(',')
}

function bytesOf(input: KeyInput | ValueInput): Uint8Array {
  if (typeof input === 'string') return Buffer.from(input)
  return input instanceof Uint8Array ? input : keyBytes(input)
}

const health: RingHealth = {
  digest: '0123456789abcdef',
  members: 1,
  owners: { least: 1, mean: 1 },
  durableOwners: { least: 1, mean: 1 },
  zoneViolations: 0,
  loadMaxToMean: 1,
  warnings: ['Only 1 peer.']
}

const plan: ChangePlan = {
  moves: [{ partition: 3, to: [WRITER as PeerId], from: [] }],
  copies: 11,
  copiesMin: 10,
  quorumsReplaced: 2,
  orphans: 0,
  before: health,
  after: { ...health, members: 2 },
  joining: [],
  leaving: [],
  evicted: [],
  size: { keys: 1234, bytes: 5_000_000, keysAreExact: false },
  warnings: ['It gets worse.']
}

const status: PeerStatus = {
  peerId: WRITER,
  replicaId: '0123456789abcdef',
  cluster: 'shop',
  state: 'up',
  addresses: ['/ip4/127.0.0.1/tcp/4301'],
  connections: [],
  storage: {
    location: 'memory',
    persistent: false,
    bytes: 2048,
    bytesMax: undefined,
    recovered: 0
  },
  keys: 3,
  hints: [{ target: WRITER, count: 2, bytes: 10 }],
  ringDigest: '0123456789abcdef',
  warnings: ['Only 1 peer.'],
  warningCodes: ['WARN_FEW_MEMBERS'],
  moves: noMoves,
  backgroundRecordsPerSecond: 20_000,
  members: 1,
  links: [],
  joinFailures: [],
  misconduct: [],
  settling: false,
  startedEmpty: undefined,
  networkCut: false,
  refusal: undefined
}
