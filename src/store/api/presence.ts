/** The public types of presence: who is in a room. */
import type { StoreError } from '../../dynamo/core/errors.ts'
import type { Live } from '../support/live.ts'

/** Somebody in a room. Name and state are what the visitor says; nobody checks them. */
export interface Visitor<State> {
  /** Unique for each stay in the room, and so a good `key` for React. */
  readonly id: string
  /**
   * The peer that the visitor is connected as. It cannot be forged. Each tab is a visitor of its
   * own, so merge visitors by `peerId` to show each browser once.
   */
  readonly peerId: string
  /** What the visitor says that its name is. */
  readonly name: string
  /** Any JSON value that the visitor has set, such as its cursor. */
  readonly state: State | undefined
  /** True for your own visitor. */
  readonly self: boolean
}

/**
 * The visitors of a room, ordered by name. A visitor that has not changed is the same object as in
 * the previous list.
 */
export type Visitors<State> = readonly Visitor<State>[] & {
  /**
   * Set while the room refuses you: `ERR_FORBIDDEN` without a grant, `ERR_OVERLOADED` when it is
   * full. The error goes away by itself when its cause does. Once the peer has stopped, the room is
   * empty and this says why.
   */
  readonly error?: StoreError
}

/** A room, as a live value of its visitors. */
export interface Presence<State> extends Live<Visitors<State>> {
  /**
   * Shows you to the others while you are subscribed; `undefined` hides you. The state travels as
   * JSON, so `-0` becomes `0`. Throws for a state that is no JSON, such as one with `NaN`, and
   * throws `ERR_VALUE_TOO_LARGE` beyond 1,024 bytes of JSON.
   *
   * Your own list changes at once. The others get about twelve updates a second at most, each with
   * only the visitors that have changed.
   *
   * @example room.set({ name: 'Ada', state: { typing: true } })
   */
  set(own: { readonly name: string; readonly state?: State | undefined } | undefined): void
}
