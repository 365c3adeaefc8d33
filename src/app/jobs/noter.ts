/** Puts a note into the queue for each change of a collection that has a history or a hook. */
import { toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { replicaOf, writerOf } from '../../dynamo/core/identifiers.ts'
import { actionRecordMsMax } from '../../dynamo/core/limits.ts'
import { listNameOf, partsOf } from '../../dynamo/core/ring/two-part-key.ts'
import { covers } from '../../dynamo/core/versions/causal-context.ts'
import { hybridTime } from '../../dynamo/core/versions/hybrid-clock.ts'
import { isAtHand } from '../../dynamo/core/versions/record-values.ts'
import { maximalSiblings } from '../../dynamo/core/versions/record.ts'
import { isUnderWatermark, writesOfOthers } from '../../dynamo/core/versions/lost-dots.ts'
import type { Note, Noter, TakenWrite } from '../../dynamo/core/write-check.ts'
import type { Peer } from '../../store/api/peer.ts'
import { wasRestored } from '../runtime/write-check.ts'
import { keyBytes } from '../../store/support/key-input.ts'
import { textOf } from '../../store/support/text.ts'
import { islandModeOf } from '../../store/extension/hooks.ts'
import type { Author } from '../../store/extension/write-author.ts'
import { depthRecord, tracedName } from '../derive/hook-depth.ts'
import type { CheckedModel } from '../model/checked-model.ts'
import { holderOf } from '../validation/labels.ts'
import { encodeNote, furtherKeysOf } from './note.ts'
import { digestOf, isChange, keyOf, laneNamed, placeAt, queuePrefix, timeOf } from './stored.ts'

const collectionOf = (list: string): string => list.slice(0, list.search(/[:/]|$/))

export const keepsHistory = (model: CheckedModel | undefined): boolean =>
  [...(model?.collections.values() ?? [])].some(({ history }) => history)

/** By peer, so that a clock outlasts a reload of the app's module. */
const clocks = new WeakMap<object, { time: number }>()

export class ChangeNoter implements Noter {
  /** The collections that have a hook. While that is unknown, any may have one. */
  hooked: ReadonlySet<string> | undefined
  readonly #peer: Peer
  readonly #model: CheckedModel
  /** A hybrid logical clock, so that an edit sorts behind those of a server whose clock is ahead. */
  readonly #clock: { time: number }

  constructor(peer: Peer, model: CheckedModel, hooked: ReadonlySet<string> | undefined) {
    this.#peer = peer
    this.#model = model
    this.hooked = hooked
    this.#clock = clocks.get(peer) ?? { time: 0 }
    clocks.set(peer, this.#clock)
  }

  covers(key: Uint8Array): boolean {
    const [list] = partsOf(key) ?? []
    const name = collectionOf((list && textOf(list)) ?? '')
    if (this.hooked?.has(tracedName(name)) === true) return true
    const { options, encrypted, history } = this.#model.collections.get(name) ?? {}
    return !!options && !encrypted && (history !== undefined || this.hooked?.has(name) !== false)
  }

  saw(key: Uint8Array): void {
    const name = toMapKey(key)
    if (listNameOf(name)?.startsWith(queuePrefix) !== true) return
    const item = toMapKey(partsOf(key)?.[1] ?? key)
    if (isChange(item)) this.#clock.time = Math.max(this.#clock.time, timeOf(item) || 0)
  }

  notesOf(write: TakenWrite): readonly Note[] {
    const { written, wallMs } = write
    const [list, id] = partsOf(write.key)?.map(part => textOf(part)) ?? []
    const { via, user, name, depth } = authorOf(write)
    if (list === undefined || id === undefined || via === 'erasure') return []
    const collection = collectionOf(list)
    const { history } = this.#model.collections.get(collection) ?? {}
    const isTraced = depth !== undefined && this.hooked?.has(tracedName(collection)) === true
    const traces = isTraced ? [depthRecord([list, id], write, depth)] : []
    if (history === undefined && this.hooked?.has(collection) === false) return traces
    const before = maximalSiblings(write.before).filter(isAtHand)
    const after = maximalSiblings(write.after).filter(isAtHand)
    const times = [this.#clock.time, ...before.map(({ wallTime }) => wallTime)]
    this.#clock.time = hybridTime(wallMs, times)
    const place = placeAt(this.#clock.time) + digestOf(written.dot).slice(0, 12)
    const item = `${laneNamed('change', collection, digestOf(list, id))}:${place}`
    const head = {
      list,
      id,
      via,
      ...(this.#bringsLostWrites(write) ? { user: undefined, sentBy: user } : { user }),
      name,
      depth,
      at: Math.floor(wallMs),
      // A device that sends its write again, as after a restore, gives it the same request id.
      changeId: digestOf(list, id, written.request),
      source: writerOf(written.request).slice(-8) + replicaOf(written.dot.actor).slice(-8),
      keepMs: history?.keepMs === Infinity ? 0 : history?.keepMs,
      hasHook: this.hooked?.has(collection) !== false,
      island: islandModeOf(this.#peer).state === 'island' ? this.#peer.peerId : undefined
    }
    const parts = encodeNote(head, { before, after })
    const keys = [keyOf(item), ...furtherKeysOf(item, parts[0] as Uint8Array)]
    // An app without any hook has nobody who would delete a note that was made just in case.
    const expiresAtMs = (history ?? this.hooked) ? 0 : head.at + actionRecordMsMax
    // The part in the queue is sent last, so whoever has it has the others.
    return keys
      .map((key, at) => ({ key: keyBytes(key), value: parts[at] as Uint8Array, expiresAtMs }))
      .reverse()
      .concat(traces)
  }

  /**
   * Ben's value contains Ada's edit, which a restore has lost. The change is then not his alone. A
   * page can claim such an edit, so it is believed only after a restore, and its user is still noted.
   */
  #bringsLostWrites({ grants, seen, written, before }: TakenWrite): boolean {
    if (grants === undefined) return false
    const hasLost = writesOfOthers(seen, written.request).some(
      ({ dot }) => !covers(before.context, dot) && !isUnderWatermark(before, dot)
    )
    return hasLost && wasRestored(this.#peer)
  }
}

function authorOf({ grants, author, written }: TakenWrite): Author {
  if (grants !== undefined) return { via: 'page', user: holderOf(grants).user }
  if (author === undefined)
    return { via: written.value === undefined && written.expiresAtMs ? 'expiry' : 'server' }
  try {
    return { via: 'server', ...(JSON.parse(textOf(author) ?? '') as Partial<Author>) }
  } catch {
    return { via: 'server' }
  }
}
