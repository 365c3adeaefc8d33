/**
 * The calls from one album's Durable Object to another album's object. An *album* holds a group's
 * files. A group with a new link gets a new album, which borrows the files of the old one, its
 * *neighbour*, and does not copy them. The Worker forwards none of these URLs, so no client can
 * make such a call.
 */
import { assert } from '../../../dynamo/core/errors.ts'
import type { Inventory, Neighbour } from '../../albums/host.ts'
import type { Namespace } from '../runtime/types.ts'

const origin = 'https://objects.invalid'

export function remoteNeighbour(albums: Namespace, id: string): Neighbour {
  // `getByName` returns a *stub*, Cloudflare's client for one Durable Object. A stub stays broken
  // after a failure, so each call gets a new one.
  const call = (...words: readonly (string | number)[]): Promise<Response> =>
    albums.getByName(id).fetch(new Request([origin, id, ...words].join('/')))
  return {
    inventory: async () => (await (await call('inventory')).json()) as Inventory,
    lend: async borrower => (await (await call('lend', borrower)).json()) as readonly string[],
    chunk: async (name, index) => {
      const response = await call('chunk', name, index)
      return response.status === 404 ? undefined : new Uint8Array(await response.arrayBuffer())
    },
    verify: async name => void (await call('verify', name))
  }
}

/** Answers a call of `remoteNeighbour`. A failure rejects the caller's `fetch`. */
export async function answerNeighbour(
  { url }: Request,
  albumOf: (id: string) => Promise<Neighbour>
): Promise<Response> {
  const [, id = '', call, argument = '', index] = new URL(url).pathname.split('/')
  const album = await albumOf(id)
  if (call === 'inventory') return Response.json(await album.inventory())
  if (call === 'lend') return Response.json(await album.lend(argument))
  if (call === 'verify') return album.verify(argument).then(() => new Response())
  assert(call === 'chunk', 'only another album makes these calls')
  const chunk = (await album.chunk(argument, Number(index))) as Uint8Array<ArrayBuffer> | undefined
  return new Response(chunk, { status: chunk === undefined ? 404 : 200 })
}
