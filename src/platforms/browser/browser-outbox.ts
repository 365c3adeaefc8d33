/**
 * The entry of the lazily loaded script by which a page shows its unsent writes before the engine
 * has loaded. What it needs is `stored-overlay.ts`, which `shared-modules.ts` exports.
 *
 * The page does not import `stored-overlay.ts` directly, because the engine imports that file too.
 * Vite would then put its own helpers into a further script. Over HTTP/1.1, that script costs a
 * first visit a further connection, and so a round trip.
 */
export * from './shared-modules.ts'
