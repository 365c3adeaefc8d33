/**
 * Running peers of a simulated cluster. They get mutants of their own messages and rows, and none
 * of these may reach an assertion: a peer that stops because of what it was sent is a failure.
 */
import { isBrokenInvariant } from '../../../src/dynamo/core/errors.ts'
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import { prng } from '../../../src/dynamo/core/prng.ts'
import { isReply, readMessage, type Message } from '../../../src/dynamo/protocol/wire/messages.ts'
import type { Peer } from '../../../src/store/api/peer.ts'
import { ada, ben, cyd } from '../../setup/dynamo/cast.ts'
import { bytesOf, messagesByType } from '../../setup/dynamo/message-arbitraries.ts'
import { guardedCluster, type GuardedCluster } from '../../simulated/authority.ts'
import type { Target } from './fuzz.ts'
import { mutate, pick } from './mutate.ts'
import { some } from './samples.ts'

/** Lies pile up in a cluster until it does no useful work, so each serves only so many inputs. */
const inputsPerCluster = 300
const seedsPerType = 12
const grants = [
  { prefix: 'cart', read: true, write: true },
  { prefix: 'large', read: true, write: true },
  { prefix: 'todos', read: true, write: true, itemsMax: 4 }
]

/** What users do meanwhile. A call may fail, because the lies do harm. */
const calls: readonly ((peer: Peer) => Promise<unknown>)[] = [
  peer => peer.put('cart', null, 'milk'),
  peer => peer.put('large', null, 'x'.repeat(5000), { w: 3 }),
  peer => peer.update('cart', () => 'bread'),
  peer => peer.delete('cart', null, { force: true }),
  peer => peer.get('cart', { r: 3 }),
  peer => peer.update(['todos', 'a'], () => 'sweep'),
  peer => peer.delete(['todos', 'a'], null, { force: true }),
  peer => peer.range('todos'),
  async peer => {
    for await (const page of peer.changes('todos')) return page
    return undefined
  }
]

class Scene {
  readonly cluster: GuardedCluster
  readonly client: PeerId
  /** Real messages, by type. */
  readonly sent = new Map<string, Message[]>()
  readonly #random = prng('calls')
  /** The ids of ada's latest requests. A reply with another id would not be looked at. */
  #askedIds: readonly number[] = []
  #broken: string | undefined

  constructor(cluster: GuardedCluster, client: PeerId) {
    this.cluster = cluster
    this.client = client
    cluster.observer = {
      sent: (from, _to, message) => {
        this.sent.set(
          message.type,
          [...(this.sent.get(message.type) ?? []), message].slice(-seedsPerType)
        )
        if (from === ada && 'id' in message && !isReply(message))
          this.#askedIds = [...new Set([...this.#askedIds, message.id])].slice(-3)
      },
      threw: (_peer, error) => {
        if (isBrokenInvariant(error)) this.#broken ??= error.stack
      }
    }
  }

  /** A cluster that has had writes, readers, a member that was away, and hints for it. */
  static async create(): Promise<Scene> {
    const cluster = await guardedCluster(4)
    const scene = new Scene(cluster, await cluster.client({ grants }))
    cluster.crash(cyd)
    for (const isBack of [false, true]) {
      if (isBack) cluster.start(cyd)
      for (const call of calls)
        for (const peer of [ada, scene.client]) await cluster.code(peer, call)
      await cluster.run(3000)
    }
    return scene
  }

  async deliver(from: PeerId, message: Message): Promise<void> {
    await this.#work(1)
    const ids = isReply(message) ? this.#askedIds : []
    for (const each of [message, ...ids.map(id => ({ ...message, id }))])
      this.cluster.peer(ada).frame(from, bytesOf(each))
    await this.#work(20)
  }

  /** Changes some stored rows of ada, and starts it again. The checksums stay right. */
  async restartWithRows(seed: string): Promise<void> {
    const random = prng(seed)
    const { storage } = this.cluster.peer(ada)
    this.cluster.crash(ada)
    const before = storage.snapshot()
    const rows = storage.rows(new Uint8Array())
    const kinds = [...new Set(rows.map(({ key }) => key[0]))].map(kind =>
      rows.filter(({ key }) => key[0] === kind)
    )
    for (let changed = 0; changed < 3; changed++) {
      const { key, value } = pick(random, pick(random, kinds))
      storage.tamper({ type: 'put', key, value: mutate(random, [value, pick(random, rows).value]) })
    }
    this.cluster.start(ada)
    for (let round = 0; round < 5; round++) await this.#work(100)
    this.cluster.crash(ada)
    storage.restore(before)
  }

  async #work(ms: number): Promise<void> {
    this.cluster
      .peer(ada)
      .call(pick(this.#random, calls))
      .catch(() => undefined)
    await this.cluster.run(ms)
    if (this.#broken !== undefined) throw new Error(this.#broken)
  }
}

function targetOf(
  name: string,
  seeds: readonly Uint8Array[],
  take: (scene: Scene, bytes: Uint8Array) => Promise<void>
): Target {
  let scene: Scene | undefined
  let inputs = 0
  return {
    name,
    seeds,
    isPeer: true,
    read: async bytes => {
      if (scene === undefined || ++inputs % inputsPerCluster === 0) scene = await Scene.create()
      await take(scene, bytes)
      return bytes
    }
  }
}

const samples = await Promise.all(Object.values(messagesByType).map(made => some<Message>(made)))
const messages = [
  ...[...(await Scene.create()).sent.values()].flat(),
  ...samples.flatMap(ofType => ofType.slice(0, 3))
].map(bytesOf)

export const targets: readonly Target[] = [
  targetOf('peer: messages of a member', messages, (scene, bytes) =>
    scene.deliver(ben, readMessage(bytes))
  ),
  targetOf('peer: messages of a client', messages, async (scene, bytes) => {
    const message = readMessage(bytes)
    await scene.cluster.connect(scene.client, ada)
    await scene.deliver(scene.client, message)
  }),
  // The input only chooses the rows and their changes.
  {
    ...targetOf('peer: stored rows', [Uint8Array.of(1, 2, 3, 4, 5, 6, 7, 8)], (scene, bytes) =>
      scene.restartWithRows(Buffer.from(bytes).toString('hex', 0, 64))
    ),
    share: 0.05
  }
]
