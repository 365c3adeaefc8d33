/** Whether a device's writes have reached a server. */
import type { KeyPart, KeyInput } from './keys.ts'

/**
 * Where this device's writes are. `'saving'`: a call is under way. `'saved here'`: stored, and on the way to a server if the cluster has
 * one. `'waiting for the network'`: stored, and no server can be reached. `'on the server'`: a durable peer has them all.
 */
export type SyncState = 'saving' | 'saved here' | 'waiting for the network' | 'on the server'

/** One key, or the items of one list. */
export type SyncScope = { readonly key: KeyInput } | { readonly list: KeyPart }
