/** Who is in a room. */
import type { Live } from '../runtime/live.ts'

/** Somebody in a room. Name and state are what the visitor says; nobody checks them. */
export interface Visitor<State> {
  /** Unique for each stay in the room. */
  readonly id: string
  readonly peerId: string
  readonly name: string
  readonly state: State | undefined
  readonly self: boolean
}

/** The visitors of a room, ordered by name. */
export interface Presence<State> extends Live<readonly Visitor<State>[]> {
  /**
   * Shows you to the others while you are subscribed; `undefined` hides you. Throws `ERR_VALUE_TOO_LARGE` beyond 1,024 bytes of JSON.
   *
   * @example room.set({ name: 'Ada', state: { typing: true } })
   */
  set(own: { readonly name: string; readonly state?: State | undefined } | undefined): void
}
