/**
 * The observable behind `peer.offline()`. An app calls `keepOffline` to have lists stored on the
 * device, and this state says whether they are ready, and how many bytes they take. The running
 * peer, which may be in another tab, sends each change to the callback `back`.
 */
import { isStoreError, StoreError } from '../../../dynamo/core/errors.ts'
import { live, type Live } from '../../support/live.ts'
import type { OfflineState } from '../../api/offline.ts'
import { untilStopped } from '../../engine/runtime/stop-reason.ts'
import type { EngineLink } from '../service/engine-link.ts'
import type { OfflineUpdate } from '../../sync/watch/patches.ts'

const unknown: OfflineState = {
  isKnown: false,
  isReady: false,
  lists: [],
  bytes: 0,
  bytesMax: 0,
  error: undefined
}

export function offlineState(engineLink: EngineLink): Live<OfflineState> {
  const state = live(unknown, (set, signal) => {
    const back = async (update: OfflineUpdate): Promise<void> => set(stateOf(update))
    engineLink.call('offline', { signal, back }).catch((error: unknown) => {
      if (isStoreError(error)) set({ ...unknown, error })
    })
  })
  return untilStopped(engineLink.stopped, state, error => ({ ...unknown, error }))
}

function stateOf(update: OfflineUpdate): OfflineState {
  const lists = update.lists.map(({ error, ...list }) => ({
    ...list,
    error: error && new StoreError(error.code, error.message)
  }))
  return {
    ...update,
    lists,
    isKnown: true,
    isReady: lists.length > 0 && lists.every(({ isReady }) => isReady),
    error: lists.find(({ error }) => error !== undefined)?.error
  }
}
