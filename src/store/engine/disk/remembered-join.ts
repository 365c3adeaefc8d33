/**
 * Stores the addresses by which a page last joined its cluster, so that a later start works without
 * the option `join`. Nobody can dial a page, so the page must always find the cluster itself.
 *
 * The storage also has a record of each member, with its addresses, but those are not enough. A
 * server may be behind a proxy, or have a new identity. Its address may also be in a private
 * network. A page dials such an address only if it has itself joined by a private address, because
 * another peer could otherwise make it probe its user's network.
 */
import { decodeUtf8, encodeUtf8 } from '../../../dynamo/core/bytes/codec.ts'
import type { Storage } from '../../../dynamo/ports/storage.ts'
import { metaKey } from '../../../dynamo/protocol/machine/storage-layout.ts'
import type { CheckedPeerOptions } from '../input/options.ts'

export const joinKey: Uint8Array = metaKey('join')

/** True for a peer that listens through relays, as a page does. Only such a peer needs the row. */
export function remembersJoin({ listen }: Pick<CheckedPeerOptions, 'listen'>): boolean {
  return listen.includes('/p2p-circuit')
}

/**
 * Returns the addresses to join by. If `given` has any, it stores and returns those. Otherwise it
 * returns the stored ones. It never rejects, because a peer also works without this row.
 */
export async function rememberedJoin(
  storage: Storage,
  given: readonly string[]
): Promise<readonly string[]> {
  const [row] = await storage.read([joinKey]).catch(() => [])
  const stored = row === undefined ? undefined : decodeUtf8(row)
  if (given.length === 0) return stored?.split('\n') ?? []
  const text = given.join('\n')
  if (text !== stored)
    await storage
      .write([{ type: 'put', key: joinKey, value: encodeUtf8(text) }])
      .catch(() => undefined)
  return given
}
