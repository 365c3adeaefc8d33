/**
 * A workload that checks atomicity and write order. An *errand* is a group of writes that belong
 * together. There are two kinds:
 *
 * - A *move* is one batch that deletes a card and puts three entries. It must be stored as a whole,
 *   and its delete must be sent last.
 * - An *order* puts three lines, and then marks itself as complete. That mark must not overtake
 *   them.
 *
 * Each errand has lists of its own. Its three values are unique *words*, such as `<errand 7a>`, so
 * the checks find them by searching the bytes of stored rows.
 */
import { toMapKey } from '../../../src/dynamo/core/bytes/bytes.ts'
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import { isStoreError } from '../../../src/dynamo/core/errors.ts'
import type { Prng } from '../../../src/dynamo/core/prng.ts'
import type { BatchOperation } from '../../../src/dynamo/protocol/machine/effect.ts'
import type { Message } from '../../../src/dynamo/protocol/wire/messages.ts'
import type { Peer } from '../../../src/store/api/peer.ts'
import { counter, text } from '../../../src/store/crdt/data-types.ts'
import type { Page } from './app-tab.ts'
import type { Device } from './device.ts'
import type { Scene } from './scene.ts'

interface Errand {
  readonly number: number
  readonly device: Device
  readonly kind: 'move' | 'order'
  /** The words that must be at another peer before the delete of a move, or the order's mark. */
  readonly words: readonly string[]
  firstSentAtMs: number
  isStored: boolean
  hasResolved: boolean
  /**
   * True if the order's mark was last sent without waiting for its lines, with the instruction that
   * the coordinator hold it back until they are stored. Its order is then checked when it is
   * stored.
   */
  isPipelined: boolean
}

/** After this long, a write that keeps failing no longer holds later writes back. */
const failingMs = 5000
const savedHere = { until: 'saved here' } as const

/** A user with the login of a reader may write notes and no carts, so a move can be refused. */
function listsOf(peer: Peer, errand: number) {
  const group = `errand ${errand}.`
  return {
    notes: peer.collection('notes', { of: text() }).in(group),
    carts: peer.collection('carts', { of: text() }).in(group),
    moves: peer.collection('notes', { of: counter() }).in('moves')
  }
}

/** The letter of a word, which is the id of its entry: `a` for `<errand 7a>`. */
function letterOf(word: string): string {
  return word.slice(-2, -1)
}

export class Errands {
  readonly #scene: Scene
  readonly #random: Prng
  readonly #all: Errand[] = []
  /** The words that a peer other than their own device has had on its disk. */
  readonly #arrivedWords = new Set<string>()
  readonly #restored = new Set<Device>()

  constructor(scene: Scene, random: Prng) {
    this.#scene = scene
    this.#random = random
  }

  begin(device: Device, tab: string, page: Page): void {
    const number = this.#all.length
    const kind = this.#random.below(2) === 0 ? 'move' : 'order'
    const words = ['a', 'b', 'c'].map(letter => `<errand ${number}${letter}>`)
    const errand: Errand = {
      number,
      device,
      kind,
      words,
      firstSentAtMs: Infinity,
      isStored: false,
      hasResolved: false,
      isPipelined: false
    }
    this.#all.push(errand)
    device.onRestore.push(() => this.#restored.add(device))
    const ended = (outcome: string): void => {
      this.#scene.count(`${kind} ${outcome}`)
      this.#scene.trace(tab, () => `the ${kind} ${number} ends: ${outcome}`)
    }
    this.#scene.trace(tab, () => `begins the ${kind} ${number}`)
    this.#scene.cluster.time.watch(
      this.#run(errand, page, this.#random.below(2) === 0 ? savedHere : undefined).then(
        () => ended('ok'),
        (error: unknown) => {
          if (!isStoreError(error) || error.code === 'ERR_INTERNAL') throw error
          ended(error.code)
        }
      )
    )
  }

  /** Call when a peer has made these operations durable. */
  stored(peer: PeerId, operations: readonly BatchOperation[]): void {
    if (this.#all.length === 0) return
    const rows = operations.map(each => (each.type === 'put' ? toMapKey(each.value) : ''))
    const words = new Set(rows.join().match(/<errand \d+[a-c]>/g))
    // An order's mark is the text `<complete NUMBER>`.
    for (const [, number] of rows.join().matchAll(/<complete (\d+)>/g)) {
      const errand = this.#all[Number(number)] as Errand
      if (errand.isPipelined && peer !== errand.device.name) this.#checkWordsHaveArrived(errand)
    }
    for (const word of words) {
      const errand = this.#all[Number.parseInt(word.slice('<errand '.length), 10)] as Errand
      if (peer !== errand.device.name) this.#arrivedWords.add(word)
      if (errand.kind !== 'move' || errand.isStored) continue
      // This is the first commit with a word of the move. It must be on the move's own device, and
      // have all three words.
      errand.isStored = true
      if (peer !== errand.device.name || !errand.words.every(each => words.has(each)))
        this.#scene.found('TORN', `${peer} has stored a part of the move ${errand.number} first`)
    }
  }

  /**
   * Checks the order in which a client sends an errand's writes. A member is not checked, because
   * its own replica may acknowledge them.
   */
  sent(from: PeerId, message: Message): void {
    if (this.#all.length === 0 || message.type !== 'forward-put') return
    const [, number] = /errand (\d+)\./.exec(toMapKey(message.key)) ?? []
    const errand = this.#all[Number(number)]
    if (errand?.device.name !== from || errand.device.profile.role !== 'client') return
    const { nowMs } = this.#scene
    const { kind, device } = errand
    errand.firstSentAtMs = Math.min(errand.firstSentAtMs, nowMs)
    // The last write of a move is its delete, and that of an order is its mark.
    const isDelete = message.value === undefined
    const isMark = toMapKey(message.value ?? new Uint8Array(0)).includes('complete')
    const mayLinesBeFailing = device.hadLoginTrouble || nowMs - errand.firstSentAtMs >= failingMs
    const mustWait = kind === 'move' ? isDelete : isMark && !mayLinesBeFailing
    // `message.after` names the writes for which the coordinator is to hold this one back.
    const isPipelined = mustWait && kind === 'order' && message.after.length > 0
    if (toMapKey(message.key).endsWith('order')) errand.isPipelined = isPipelined
    if (mustWait && !isPipelined) this.#checkWordsHaveArrived(errand)
  }

  #checkWordsHaveArrived({ kind, number, words, device, isPipelined }: Errand): void {
    this.#scene.count(`${kind} judged${isPipelined ? ' at its coordinator' : ''}`)
    if (!words.every(word => this.#arrivedWords.has(word)))
      this.#scene.found(
        'OVERTAKEN',
        `${device.name} ends the ${kind} ${number} before its other writes`
      )
  }

  /** When all is at rest, each move has counted once at most, and an accepted errand is whole. */
  async checkFinalState(server: PeerId | undefined): Promise<void> {
    const scene = this.#scene
    if (this.#all.length === 0 || server === undefined || scene.problems.length > 0) return
    const { entries } = await scene.cluster.ask(server, peer => listsOf(peer, 0).moves.entries())
    for (const { id, value } of entries)
      if (value > 1) scene.found('INVENTED', `the move ${id} has counted ${value} times`)
    for (const { kind, number, device, words, hasResolved } of this.#all) {
      const mayBeLost =
        device.hadLoginTrouble ||
        device.life === 'lost' ||
        this.#restored.has(device) ||
        scene.hadFailingDisk(device.name)
      if (hasResolved && !mayBeLost && !words.every(word => this.#arrivedWords.has(word)))
        scene.found('VANISHED', `a write of the ${kind} ${number} has never left ${device.name}`)
    }
  }

  async #run(errand: Errand, page: Page, options: typeof savedHere | undefined): Promise<void> {
    const { notes, carts, moves } = listsOf(page.peer, errand.number)
    const id = String(errand.number)
    const calls: (() => Promise<unknown>)[] =
      errand.kind === 'order'
        ? [
            () => notes.put('order', 'draft', savedHere),
            ...errand.words.map(word => () => carts.put(letterOf(word), word, savedHere)),
            () => notes.update('order', () => `<complete ${id}>`, options)
          ]
        : [
            () => Promise.all([notes.put('card', 'card', options), moves.put(id, 0, options)]),
            () =>
              page.peer.batch(batch => {
                batch.delete(notes, 'card')
                for (const word of errand.words) batch.put(carts, letterOf(word), word)
                batch.update(moves, id, (count = 0) => count + 1)
              }, options)
          ]
    for (const call of calls) {
      if (!page.isAlive) return
      await call()
    }
    errand.hasResolved = page.isAlive
  }
}
