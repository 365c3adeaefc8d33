/**
 * The checkpoint from which the maintenance of a materialized view resumes: each list's change feed
 * cursor, and its unfinished scan. A *source* is an input list, a *target* is an output list, and a
 * *scrub* is a periodic scan of all lists (`README.md`).
 *
 * When a checkpoint is saved, each stale row of the view can still be found from it: either the
 * change that made the row stale lies after a saved cursor, or an unfinished scan has yet to reach
 * the row. Any later write comes after the saved cursors too. So resuming from any checkpoint finds
 * every stale row. Hence any back end may replace the checkpoint without a lease, and an old one
 * only costs more work.
 */
import { toHex } from '../../dynamo/core/bytes/bytes.ts'
import type { CodecCollection } from '../../store/api/collections.ts'
import { json } from '../../store/peer/collections/json-codec.ts'
import { reservedKeys } from '../keys/reserved-keys.ts'
import { hashOf } from '../model/ids.ts'
import { hasCode, type Lifetime } from './lifetime.ts'
import type { ScanState } from './scans.ts'

export interface ListPosition {
  readonly kind: 'source' | 'target'
  readonly cursor: string | undefined
  /**
   * For a source, the digest of the entry that makes its scope part of the view, such as the entry
   * of its team. If that entry has changed by the next start, the source is scanned again.
   */
  readonly entry?: string | undefined
  readonly scan: ScanState | undefined
}

/**
 * `layout` is a fingerprint of which lists the view reads and writes, and `code` is a fingerprint
 * of the app's function that computes the rows. By them a start notices a changed definition.
 */
export interface Checkpoint {
  readonly layout: string
  readonly code: string
  /** When the last scrub of all lists has begun. */
  readonly scrubbedAtMs: number
  /**
   * Remembers the scopes for which the app's function has returned rows that were left out, because
   * those scopes were not targets at the time. If such a scope becomes a target later, the sources
   * are scanned again. Only a short hash of each scope's name is stored. If two scopes have the
   * same hash, that costs a needless scan at worst.
   */
  readonly omitted: readonly string[]
  /**
   * The position in each list, by the hash of the list's name, because that name may contain a
   * user's name.
   */
  readonly lists: Readonly<Record<string, ListPosition>>
}

interface Chunk {
  /** A random id of the save. A checkpoint is valid only if all its chunks have the same one. */
  readonly save: string
  readonly count: number
  readonly text: string
}

/**
 * The length of one stored chunk of the checkpoint, which holds the positions of about 1,000 lists.
 */
const chunkLength = 256 * 1024

export class CheckpointStore {
  readonly #lifetime: Lifetime
  readonly #chunks: CodecCollection<Chunk>
  #storedText = ''
  /**
   * True if the back end's ticket covers only the app's lists. It then keeps no checkpoint, and
   * rebuilds at each start.
   */
  #isForbidden = false

  /** `into` names the view's output collection. Each view has a checkpoint of its own. */
  constructor(lifetime: Lifetime, into: string) {
    this.#lifetime = lifetime
    this.#chunks = lifetime.peer
      .collection(`${reservedKeys.derived}checkpoint`, {
        codec: json<Chunk>(),
        merge: 'last-write-wins'
      })
      .in(hashOf(into))
  }

  /**
   * The time between saves: a millisecond for each character, so that saving writes a kilobyte a
   * second at most.
   */
  get intervalMs(): number {
    return Math.max(5000, this.#storedText.length)
  }

  async load(): Promise<Checkpoint | undefined> {
    const { entries = [] } = (await this.#unlessForbidden(() => this.#chunks.entries())) ?? {}
    const first = entries[0]?.value
    const chunks = entries.filter(({ value }) => value.save === first?.save)
    if (chunks.length !== first?.count) return undefined
    this.#storedText = chunks.map(({ value }) => value.text).join('')
    try {
      return JSON.parse(this.#storedText) as Checkpoint
    } catch {
      return undefined
    }
  }

  async save(checkpoint: Checkpoint): Promise<void> {
    const whole = JSON.stringify(checkpoint)
    if (whole === this.#storedText) return
    const { peer, environment } = this.#lifetime
    const save = toHex(environment.randomBytes(8))
    const count = Math.ceil(whole.length / chunkLength)
    for (let at = 0; at < count; at++) {
      const text = whole.slice(at * chunkLength, (at + 1) * chunkLength)
      const key = [this.#chunks.list, String(at).padStart(4, '0')] as const
      // `peer.update` is used because, unlike a collection's `update`, it also replaces a damaged
      // chunk.
      const chunk = JSON.stringify({ save, count, text } satisfies Chunk)
      await this.#unlessForbidden(() => peer.update(key, () => chunk))
    }
    this.#storedText = whole
  }

  async #unlessForbidden<Result>(request: () => Promise<Result>): Promise<Result | undefined> {
    try {
      return this.#isForbidden ? undefined : await request()
    } catch (error) {
      if (!hasCode(error, /^ERR_FORBIDDEN/)) throw error
      this.#isForbidden = true
      return undefined
    }
  }
}
