/** The public types of presence: who is in a room. */
import type { StoreError } from '../../dynamo/core/errors.ts'
import type { Live } from '../support/live.ts'

/** Somebody in a room. Name and state are what the visitor says; nobody checks them. */
export interface Visitor<State> {
  /** Unique for each stay in the room. */
  readonly id: string
  /** The peer that the visitor is connected as. */
  readonly peerId: string
  readonly name: string
  readonly state: State | undefined
  readonly self: boolean
}

/**
 * The visitors of a room, ordered by name. One that has not changed is the same object as before.
 */
export type Visitors<State> = readonly Visitor<State>[] & {
  /**
   * Set while the room refuses you: `ERR_FORBIDDEN` without a grant, `ERR_OVERLOADED` when it is
   * full. That passes by itself. Once the peer has stopped, the room is empty and this says why.
   */
  readonly error?: StoreError
}

/** A room, as a live value of its visitors. */
export interface Presence<State> extends Live<Visitors<State>> {
  /**
   * Shows you to the others while you are subscribed; `undefined` hides you. Throws
   * `ERR_VALUE_TOO_LARGE` beyond 1,024 bytes of JSON.
   *
   * @example room.set({ name: 'Ada', state: { typing: true } })
   */
  set(own: { readonly name: string; readonly state?: State | undefined } | undefined): void
}
