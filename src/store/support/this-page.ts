/** What one entry point of a page must know of another, without loading that one's code. */
export const thisPage: {
  /** True once the page has called `createPeer`. */
  hasPeer: boolean
  /** Throws if the page has open files that a new peer's sign-out would miss. */
  beforePeer?: () => void
} = { hasPeer: false }
