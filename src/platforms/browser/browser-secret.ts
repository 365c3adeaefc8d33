/**
 * A small script of its own, so that a page runs scrypt while its engine is still being fetched and
 * parsed. `browser-outbox.ts` says why it only passes an export on.
 */
export { clusterSeed } from '../../adapters/identity/cluster-seed.ts'
// Vite groups modules by the scripts that reach them. Without this line, SHA-256 would become a
// further script for every page, and cost a first visit a round trip.
export { storedOverlay } from '../../store/sync/outbox/stored-overlay.ts'
