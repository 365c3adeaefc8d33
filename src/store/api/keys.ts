/** Keys, values and contexts, as callers pass them. */

/**
 * Keys and values are bytes; a text stands for its UTF-8 bytes and must be well formed. No
 * normalisation takes place.
 */
export type KeyPart = string | Uint8Array
/**
 * A plain key, or a two-part key `[list, item]`. `list` decides where it is stored; `item` orders
 * it within the list, by bytes. So one quorum can read a list: see {@link Peer.range}.
 */
export type KeyInput = KeyPart | readonly [list: KeyPart, item: KeyPart]
/** See {@link KeyPart}. */
export type ValueInput = string | Uint8Array
declare const contextBrand: unique symbol
/**
 * The opaque token of what a caller has read. Any bytes fit this type, so a context that a program
 * has stored needs no cast.
 */
export type Context = Uint8Array & { readonly [contextBrand]?: true }
/**
 * A context, as bytes or as their base64url text. `undefined` and `null` mean "I have read
 * nothing".
 */
export type ContextInput =
  | Context
  | (string & { readonly [contextBrand]?: true })
  | undefined
  | null

/**
 * Returns `token` unchanged. Use this function to make plain in your code that stored bytes, or
 * their base64url text, are a context. Nothing is checked until you pass the token to a call such
 * as `put`.
 *
 * @example await peer.put('cart:42', asContext(form.context), form.value)
 */
export function asContext(token: Uint8Array | string | undefined | null): ContextInput {
  return token
}
