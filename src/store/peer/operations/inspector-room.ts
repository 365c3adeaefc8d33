/**
 * A side channel between the debugging inspectors of several peers (`peer-inspector.ts`). An
 * inspector shows which member coordinated a write, and which members have hints for a key. The
 * protocol tells it neither. A member's hints stay with that member. And a vector clock names a
 * coordinator only by a random *minting id* (`minting-id.ts`), not by its peer id.
 *
 * So each inspector publishes a `Report` with its own minting ids and hints, and reads those of the
 * others. A new protocol message for that would add to the bundle of every page. So the report is
 * the inspector's state in a presence room, whose participants are called *visitors*.
 *
 * A report is too small for all hints. So an inspector names the one key that it is looking at, and
 * the others report their hints for that key.
 */
import { fromBase64Url, toBase64Url, toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { sha256 } from '../../../dynamo/core/bytes/hash.ts'
import { cell, type Cell } from '../../support/live.ts'
import type { Peer } from '../../api/peer.ts'
import type { Presence } from '../../api/presence.ts'
import { runOf } from '../service/direct-link.ts'

/** The peer id of the member behind each minting id. */
type Coordinators = Readonly<Record<string, string>>

interface Report {
  readonly mintingIds: readonly string[]
  /** The key whose hints this inspector wants to know, if any, in base64url. */
  readonly asked: readonly string[]
  /** Its hints for the keys that inspectors have asked about: see {@link hintName}. */
  readonly hints: readonly string[]
}

// `mintingIdsMax`, `askedKeyBytesMax` and `hintsMax` keep a report within the 1,024 bytes of a
// visitor's state.
const mintingIdsMax = 8
const askedKeyBytesMax = 192
const hintsMax = 24
const coordinatorsMax = 256
/** No event tells of a new minting id, so the report is checked for changes this often. */
const reportEveryMs = 500

export class InspectorRoom {
  readonly coordinators: Cell<Coordinators>
  readonly #peer: Peer
  readonly #room: Presence<unknown>
  readonly #unsubscribes: (() => void)[] = []
  #reports: readonly (Report & { readonly peerId: string })[] = []
  #asked: readonly string[] = []
  #published = ''
  #cancelTimer = (): void => {}

  /**
   * `saved` is the JSON of an earlier inspector's `coordinators`, or the empty text. With it, this
   * inspector can name the coordinators of writes from earlier runs.
   */
  constructor(peer: Peer, saved: string) {
    this.#peer = peer
    this.coordinators = cell(parseCoordinators(saved))
    this.#room = peer.presence('dynamesh:inspect')
    this.#publish()
    this.#unsubscribes.push(
      this.#room.subscribe(visitors => {
        this.#reports = visitors.map(({ peerId, state }) => ({ peerId, ...parseReport(state) }))
        for (const { peerId, mintingIds } of this.#reports) this.#learn(peerId, mintingIds)
      }),
      peer.stopped().subscribe(reason => reason && this.stop())
    )
  }

  ask(key: Uint8Array): void {
    this.#asked = key.length <= askedKeyBytesMax ? [toBase64Url(key)] : []
  }

  /** Those of `owners` for which `holder` keeps a hint of the key. */
  hintsOf(holder: string, key: Uint8Array, owners: readonly string[]): readonly string[] {
    const hints =
      holder === this.#peer.peerId
        ? this.#ownHints(key)
        : this.#reports.flatMap(report => (report.peerId === holder ? report.hints : []))
    return owners.filter(owner => hints.includes(hintName(key, owner)))
  }

  stop(): void {
    this.#cancelTimer()
    for (const unsubscribe of this.#unsubscribes.splice(0)) unsubscribe()
  }

  #publish(): void {
    const { peerId } = this.#peer
    const { clock, ringPeer } = runOf(this.#peer)
    if (ringPeer.member !== undefined) this.#learn(peerId, [ringPeer.member.operations.mintingId])
    const askedKeys = [...new Set(this.#reports.flatMap(({ asked }) => asked))]
    const state: Report = {
      mintingIds: Object.entries(this.coordinators.snapshot())
        .flatMap(([mintingId, owner]) => (owner === peerId ? [mintingId] : []))
        .slice(-mintingIdsMax),
      asked: this.#asked,
      hints: askedKeys
        .flatMap(text => fromBase64Url(text) ?? [])
        .flatMap(key => this.#ownHints(key))
        .slice(0, hintsMax)
    }
    const json = JSON.stringify(state)
    if (json !== this.#published) this.#room.set({ name: 'inspector', state })
    this.#published = json
    this.#cancelTimer = clock.schedule(reportEveryMs, () => this.#publish())
  }

  #ownHints(key: Uint8Array): readonly string[] {
    const hints = runOf(this.#peer).ringPeer.member?.hints
    if (hints === undefined) return []
    return hints
      .waiting()
      .filter(({ target }) => hints.find(target, key) !== undefined)
      .map(({ target }) => hintName(key, target))
  }

  #learn(peerId: string, mintingIds: readonly string[]): void {
    const known = this.coordinators.snapshot()
    const added = mintingIds.filter(id => !(id in known)).map(id => [id, peerId] as const)
    if (added.length === 0) return
    const entries = [...Object.entries(known), ...added].slice(-coordinatorsMax)
    this.coordinators.set(Object.fromEntries(entries))
  }
}

/** A hint in 16 characters, however long its key is. */
function hintName(key: Uint8Array, target: string): string {
  return toHex(sha256(key).subarray(0, 4)) + target.slice(-8)
}

function isMintingId(text: string): boolean {
  return /^[\da-f]{16}$/.test(text)
}

/** Nobody checks what a visitor says, so it may have any shape. */
function parseReport(state: unknown): Report {
  const texts = (field: keyof Report): readonly string[] => {
    const list = (state as Partial<Record<keyof Report, unknown>> | null | undefined)?.[field]
    return Array.isArray(list) ? list.filter(item => typeof item === 'string') : []
  }
  return {
    mintingIds: texts('mintingIds').filter(isMintingId).slice(0, mintingIdsMax),
    asked: texts('asked').slice(0, 1),
    hints: texts('hints')
  }
}

function parseCoordinators(saved: string): Coordinators {
  try {
    const entries = Object.entries(JSON.parse(saved) as Record<string, unknown>).flatMap(
      ([id, peerId]) =>
        isMintingId(id) && typeof peerId === 'string' ? [[id, peerId] as const] : []
    )
    return Object.fromEntries(entries.slice(-coordinatorsMax))
  } catch {
    return {}
  }
}
