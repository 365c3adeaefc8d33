/**
 * Decides what kind of member a starting peer is, from what its program has named and what its
 * storage remembers: a server with its last placement, or a script (`script-options.ts`).
 */
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import { viewOf } from '../../../dynamo/core/members/membership-view.ts'
import { isFullyReplicated } from '../../../dynamo/core/ring/full-replication.ts'
import type { Storage } from '../../../dynamo/ports/storage.ts'
import type { PeerOptions } from '../../api/options.ts'
import { isMarkedLone, markLone } from '../../engine/disk/lone-folder.ts'
import type { StorageState } from '../../engine/disk/storage-state.ts'
import { withKeptPlacement } from '../../engine/input/kept-placement.ts'
import type { CheckedPeerOptions } from '../../engine/input/options.ts'
import { hasFolder, namesItsKind, withScriptDefaults } from '../../engine/input/script-options.ts'

export interface Kind {
  readonly options: CheckedPeerOptions
  readonly state: StorageState
}

export interface Starting {
  readonly storage: Storage
  readonly peerId: PeerId
  /** The options as the program has given them, without defaults. */
  readonly named: PeerOptions
  readonly isFrozen: boolean
}

export async function memberKind(stored: Kind, starting: Starting): Promise<Kind> {
  const { peerId, named, isFrozen } = starting
  const isLone = await updateLoneMark(stored, starting)
  const joins = isLone && stored.options.join.length > 0
  // Nobody has seen the record of a lone folder, so the folder can join as if it were new.
  const state =
    joins && !hasMetOthers(stored.state, peerId)
      ? { ...stored.state, view: viewOf([]) }
      : stored.state
  const last = state.view.get(peerId)
  const placed = withKeptPlacement(stored.options, last, named.weight !== undefined)
  // A frozen peer is only opened to be copied to a new link, so it has nothing to deliver.
  if (namesItsKind(named) || isFrozen) return { options: placed, state }
  const options = withScriptDefaults(placed, last)
  // The writes of a lone folder are in its replica, and not in its outbox. A settling peer transfers
  // its replica to the owners, and knows when they have it. An owner would keep it. So this folder
  // stays settling for as long as another peer stores the data.
  return {
    options: isLone && options.isScript ? { ...options, settleMs: Infinity } : options,
    state
  }
}

/** Sets or clears the mark of a lone folder, and resolves to whether the folder has it. */
async function updateLoneMark(
  { options, state }: Kind,
  { storage, peerId, named }: Starting
): Promise<boolean> {
  if (typeof options.storage !== 'string' || isFullyReplicated(options)) return false
  const last = state.view.get(peerId)
  const hasMet = hasMetOthers(state, peerId)
  // No view lists the clients of an authority, and peers at a relay or in a LAN need no `join`.
  const mayHaveOthers = options.authorities.length > 0 || options.relays.length > 0 || options.lan
  const mayBeScript = hasFolder(options) && !namesItsKind(named) && !mayHaveOthers
  const wasServer = last?.durable === true
  const wasLone = await isMarkedLone(storage)
  const isLone =
    mayBeScript &&
    (wasLone ? !(wasServer && hasMet) : !wasServer && !hasMet && options.join.length === 0)
  if (isLone !== wasLone) await markLone(storage, isLone)
  return isLone
}

function hasMetOthers({ view }: StorageState, self: PeerId): boolean {
  return view.all().some(({ peerId }) => peerId !== self)
}
