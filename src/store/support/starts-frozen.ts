/**
 * A private key in a peer's options that starts the peer *frozen*, which means that it takes no
 * writes. Usually a mark in the storage freezes a peer (`store/engine/disk/frozen-mark.ts`), and
 * this option does so without that mark. It is for code that copies data out of a storage, and must
 * miss no edit: `moveGroup`, and `groups/people/edits/unsent-edits.ts`.
 */
export const startsFrozen: unique symbol = Symbol.for('dynamesh.frozen')
