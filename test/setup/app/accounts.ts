/** Better Auth for tests and benchmarks of its database. */
import type { Peer } from '../../../src/entry/nodejs.ts'
import { partsOf } from '../../../src/dynamo/core/ring/two-part-key.ts'

export const password = 'green tea'

/** A real hash takes a tenth of a second, which would hide both the store's time and its races. */
export const quickOptions = {
  baseURL: 'http://localhost',
  secret: 'c1f0a7d39b5e48268d7c4e0b9a3f6d15',
  logger: { disabled: true },
  emailAndPassword: {
    enabled: true,
    password: {
      hash: async (text: string) => `hash of ${text}`,
      verify: async (given: { hash: string; password: string }) =>
        given.hash === `hash of ${given.password}`
    }
  }
}

/** The headers that a browser sends after this answer. */
export const cookiesOf = ({ headers }: { headers: Headers }) =>
  new Headers({
    origin: quickOptions.baseURL,
    cookie: headers
      .getSetCookie()
      .map(line => line.split(';')[0])
      .join('; ')
  })

/** How many keys with a value each list of the accounts has, beside the list that names the indexes. */
export async function accountKeys(peer: Peer) {
  const counts: Record<string, number> = {}
  for await (const { key } of peer.keys()) {
    const list = /^@accounts:main:(.*)/.exec(Buffer.from(partsOf(key)?.[0] ?? key).toString())?.[1]
    if (list !== undefined && list !== '@indexes' && (await peer.get(key)).values.length > 0)
      counts[list] = (counts[list] ?? 0) + 1
  }
  return counts
}
