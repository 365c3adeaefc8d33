/**
 * A private key in a peer's options that starts the peer *frozen*, which means that it takes no
 * writes. Only `moveGroup` sets it, while it moves a group's data to a new link. Usually a mark in
 * the storage freezes a peer (`store/engine/disk/frozen-mark.ts`), and this option covers the time
 * before that mark is written.
 */
export const startsFrozen: unique symbol = Symbol.for('dynamesh.frozen')
