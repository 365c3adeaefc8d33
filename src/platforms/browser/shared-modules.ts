/**
 * Keeps an app's bundler from splitting off further chunks. A page loads some small scripts beside
 * the engine, such as `browser-secret.ts` and `browser-outbox.ts`. Each of them, and the engine,
 * re-exports this file, whether it needs these modules or not.
 *
 * Vite makes one chunk of all modules that the same scripts import. A module that only some of them
 * imported would get a chunk of its own, which every page must fetch. Over HTTP/1.1, that costs a
 * first visit a further connection, and so a round trip.
 */
export { position } from '../../dynamo/core/ring/position.ts'
export { isReadOnlySecret } from '../../store/engine/input/read-only.ts'
export { EarlyReads } from '../../store/peer/tabs/early-reads.ts'
export { isHistoryKey } from '../../store/support/history-lists.ts'
export { storedOverlay } from '../../store/sync/outbox/stored-overlay.ts'
