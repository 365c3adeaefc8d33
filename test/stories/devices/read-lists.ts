/**
 * The lists that simulated users only read (`reading.ts`), and a consistent-prefix check of one of
 * them, the chat. A server adds one message after the other, under random ids. If a range says that
 * it is complete (`isWhole`) and shows message 30, it must show every earlier message of that
 * range.
 *
 * A missing message is a *hole*. A hole is tolerated only if the reader's source was a stale
 * browser, because no server answered. The `record…` methods collect the evidence for that.
 */
import { isStoreError } from '../../../src/dynamo/core/errors.ts'
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import type { Prng } from '../../../src/dynamo/core/prng.ts'
import type { DataTypeCollection, Entries, Item } from '../../../src/store/api/collections.ts'
import type { Peer } from '../../../src/store/api/peer.ts'
import { text } from '../../../src/store/crdt/data-types.ts'
import type { Author } from './edits.ts'
import { oneOf } from './habits.ts'
import type { Scene } from './scene.ts'

export interface ChatRange {
  readonly from?: string
  readonly to?: string
  readonly limit?: number
  readonly reverse?: boolean
}

interface ChatMessage {
  readonly id: string
  readonly writtenAtMs: number
  /** From then on every server has it. */
  spreadAtMs: number
}

export const manualEntries = 14
export const manualEntriesPerPage = 4
/**
 * The cache's size: enough for the manual and the chat, and not for the photos too. The manual is
 * the largest list.
 */
export const readersKeptBytesMax = 1_500_000
const firstMessages = 10
const photoEntries = 8
/** A read of several pages takes a while, and a feed may be this far behind a read. */
const readLagMs = 3000

/** Opens the three lists. They are groups of `notes`, so that the users' grants cover them. */
export function listsOf(
  peer: Peer
): Record<'manual' | 'chat' | 'photos', DataTypeCollection<string>> {
  const notes = peer.collection('notes', { of: text() })
  return { manual: notes.in('manual'), chat: notes.in('chat'), photos: notes.in('photos') }
}

export class ReadLists {
  readonly #scene: Scene
  readonly #random: Prng
  readonly #messages: ChatMessage[] = []
  /** The other browsers that each device has asked for the chat's feed, and when it last did. */
  readonly #sources = new Map<PeerId, Map<PeerId, number>>()
  /**
   * For each request for a range of the chat, by reader and request id: the messages that a
   * replying browser lacked.
   */
  readonly #lackedByRequest = new Map<string, readonly ChatMessage[]>()
  /** When a reader had a browser's reply that lacked messages, and still had to ask further. */
  readonly #staleReplies: { reader: PeerId; atMs: number; lacked: readonly ChatMessage[] }[] = []
  #servers: readonly PeerId[] = []

  constructor(scene: Scene, random: Prng) {
    this.#scene = scene
    this.#random = random
  }

  get newestId(): string {
    return (this.#messages.at(-1) as ChatMessage).id
  }

  /** A message that was there at every contact of every device. */
  anyFirstId(): string {
    return oneOf(this.#random, this.#messages.slice(0, firstMessages)).id
  }

  anyRange(): ChatRange {
    const limit = 1 + this.#random.below(12)
    const reverse = this.#random.below(2) === 0
    const bound = this.#anyId()
    return oneOf(this.#random, [{}, {}, { from: bound }, { to: bound }, { limit, reverse }])
  }

  async fill(): Promise<void> {
    const { cluster } = this.#scene
    this.#servers = [...cluster.peers]
    while (this.#messages.length < firstMessages) this.#newMessage().spreadAtMs = -Infinity
    // The network may lose messages already.
    const options = { w: 1, timeoutMs: 60_000 }
    await cluster.ask(oneOf(this.#random, this.#servers), async peer => {
      const { manual, chat, photos } = listsOf(peer)
      for (let entry = 0; entry < manualEntries; entry++)
        await manual.put(String(entry).padStart(2, '0'), 'm'.repeat(66_000), options)
      for (const { id } of this.#messages) await chat.put(id, 'c'.repeat(40_000), options)
      for (let photo = 0; photo < photoEntries; photo++)
        await photos.put(`${photo}`, 'p'.repeat(100_000), options)
    })
    const entries = manualEntries + firstMessages + photoEntries
    await cluster.runUntil(() =>
      this.#servers.every(server => cluster.keys(server).length === entries)
    )
  }

  /** Has a server add a message. Readers are required to see it only once all servers have it. */
  addMessage(): void {
    const { cluster } = this.#scene
    const server = cluster.peer(oneOf(this.#random, this.#servers))
    if (!server.isRunning) return
    const message = this.#newMessage()
    const write = async (peer: Peer): Promise<void> => {
      await listsOf(peer).chat.put(message.id, 'hello')
      cluster.time.after(readLagMs / 10, () => this.#recordSpread(message))
    }
    cluster.time.watch(
      server.call(write).catch((error: unknown) => {
        if (!isStoreError(error)) throw error
      })
    )
  }

  /**
   * Records that a reader follows the chat at another browser, which it does only when no server
   * has answered.
   */
  recordSource(reader: PeerId, owner: PeerId): void {
    if (!this.#isOtherBrowser(owner, reader)) return
    const sources = this.#sources.get(reader) ?? new Map<PeerId, number>()
    this.#sources.set(reader, sources.set(owner, this.#scene.nowMs))
  }

  /**
   * Records a request for a range. A browser's reply and one server's make a quorum. So a reader
   * that asks further after a browser's reply has had no reply from a server.
   */
  recordRangeAsked(reader: PeerId, id: number): void {
    const lacked = this.#lackedByRequest.get(`${reader}/${id}`) ?? []
    this.#lackedByRequest.set(`${reader}/${id}`, lacked)
    if (lacked.length > 0) this.#staleReplies.push({ reader, atMs: this.#scene.nowMs, lacked })
  }

  recordRangeServed(reader: PeerId, id: number, owner: PeerId): void {
    if (!this.#isOtherBrowser(owner, reader) || !this.#lackedByRequest.has(`${reader}/${id}`))
      return
    const lacked = this.#messages.filter(message => !this.#holds(owner, message))
    this.#lackedByRequest.set(`${reader}/${id}`, lacked)
  }

  /**
   * Checks a range that says that it is whole. A read of several pages may miss a message that was
   * written after it began.
   */
  checkRange(
    { device, tab }: Author,
    what: 'window' | 'range',
    range: ChatRange,
    { entries, next, from, isWhole }: Entries<string>,
    beganAtMs = Infinity
  ): void {
    if (!isWhole) return
    const shown = new Set(entries.map(({ id }) => id))
    const lastShownId = next === undefined ? undefined : entries.at(-1)?.id
    const isInRange = (id: string): boolean =>
      id >= (range.from ?? id) &&
      (range.to === undefined || id < range.to) &&
      (lastShownId === undefined ||
        (range.reverse === true ? id >= lastShownId : id <= lastShownId))
    const newest = this.#messages.findLast(({ id }) => shown.has(id))
    const requiredBeforeMs = Math.min((newest?.writtenAtMs ?? 0) - readLagMs, beganAtMs)
    const holes = this.#messages.filter(
      ({ id, spreadAtMs }) => spreadAtMs < requiredBeforeMs && isInRange(id) && !shown.has(id)
    )
    this.#scene.count(`whole from ${from}`)
    const isExcused = (message: ChatMessage): boolean =>
      this.#wasLostBySource(device, message) || this.#wasLackedByReply(device, message, beganAtMs)
    const hole = holes.find(each => !isExcused(each))
    if (hole === undefined && holes.length > 0) this.#scene.excuse('staleOwner')
    if (hole !== undefined)
      this.#scene.found(
        'HOLE',
        `${tab}'s ${what} ${JSON.stringify(range)} of the chat is whole from "${from}" with ` +
          `${newest?.id ?? 'nothing'}, and lacks the earlier ${hole.id}`
      )
  }

  checkMessage(who: string, id: string, { value }: Item<string>): void {
    const isFirst = this.#messages.findIndex(message => message.id === id) < firstMessages
    if (isFirst && value === undefined)
      this.#scene.found('ABSENT', `${who} is told that the chat has no ${id}`)
  }

  /** A restored owner lacks what it got after its backup, until anti-entropy brings that again. */
  #wasLostBySource(reader: PeerId, { writtenAtMs }: ChatMessage): boolean {
    const { faults, profile } = this.#scene
    const sources = [...(this.#sources.get(reader) ?? [])]
    return faults.events.some(
      ({ kind, what, atMs }) =>
        kind === 'device-restored' &&
        sources.some(([source, askedAtMs]) => what.includes(source) && askedAtMs > atMs) &&
        Math.abs(writtenAtMs - atMs) <= profile.longestFaultMs
    )
  }

  /** True if a read that began at `beganAtMs` had only a browser's reply, without this message. */
  #wasLackedByReply(device: PeerId, message: ChatMessage, beganAtMs: number): boolean {
    return this.#staleReplies.some(
      ({ reader, atMs, lacked }) =>
        reader === device && atMs >= beganAtMs && lacked.includes(message)
    )
  }

  #isOtherBrowser(owner: PeerId, reader: PeerId): boolean {
    return owner !== reader && !this.#servers.includes(owner)
  }

  #recordSpread(message: ChatMessage): void {
    if (this.#servers.every(server => this.#holds(server, message)))
      message.spreadAtMs = this.#scene.nowMs
  }

  #holds(peer: PeerId, { id }: ChatMessage): boolean {
    return this.#scene.cluster.copy(peer, `notes:chat/${id}`) !== undefined
  }

  #newMessage(): ChatMessage {
    const id = `${this.#anyId()}-${this.#messages.length}`
    const message = { id, writtenAtMs: this.#scene.nowMs, spreadAtMs: Infinity }
    this.#messages.push(message)
    return message
  }

  #anyId(): string {
    return `${100 + this.#random.below(900)}`
  }
}
