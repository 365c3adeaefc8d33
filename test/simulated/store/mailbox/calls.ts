/** What the friends of these tests do in a visit. */
import { toBase64Url } from '../../../../src/dynamo/core/bytes/bytes.ts'
import { prng } from '../../../../src/dynamo/core/prng.ts'
import { text, type Peer } from '../../../../src/entry/public.ts'

export const items = (peer: Peer) => peer.collection('items', { of: text() })
/** The ids that the device has so far. `keys()` would reject while its download is partial. */
export const ids = async (peer: Peer) => (await items(peer).entries()).entries.map(({ id }) => id)
export const state = async (peer: Peer) => peer.group().snapshot()

export const numbered = (name: string, count: number): string[] =>
  Array.from({ length: count }, (_, number) => `${name}-${String(number).padStart(4, '0')}`)

/** Puts texts that have this many random bytes each, so that they do not compress away. */
export const add =
  (added: readonly string[], bytes = 4) =>
  async (peer: Peer) => {
    for (const id of added) {
      const random = prng(id)
      await items(peer).put(
        id,
        toBase64Url(Uint8Array.from({ length: bytes }, () => random.below(256)))
      )
    }
  }

export const remove = (removed: readonly string[]) => async (peer: Peer) => {
  for (const id of removed) await items(peer).delete(id)
}
