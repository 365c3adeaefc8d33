/** A shop's back end as a process. An order counts, sends a mail as a step, and then pings. */
import { once } from 'node:events'
import { z } from 'zod'
import { defineAction, serveActions } from '../../../../src/entry/actions.ts'
import { authorityOf, counter, createPeer, issueTicket } from '../../../../src/entry/nodejs.ts'

const [key, [join, mailUrl]] = [process.env['DYNAMESH_KEY'] ?? '', process.argv.slice(2)]
const cluster = 'shop'
const peer = await createPeer({
  cluster,
  authority: authorityOf(key),
  ticket: ({ peerId }) => issueTicket(key, { cluster, peerId, role: 'operator' }),
  storage: 'memory',
  weight: 0,
  listen: [],
  timeoutMs: 30_000,
  join
})
const call = async (path: string): Promise<string> =>
  (await fetch(`${mailUrl}/${path}/${process.pid}`)).text()
const server = serveActions(peer, {
  order: defineAction({
    input: z.string(),
    decide: item => item,
    async apply(item, { update, step }) {
      await update(peer.collection('totals', { of: counter() }), 'orders', (sum = 0) => sum + 1)
      await step('mail', () => call(`mail/${item}`))
      await call(`ping/${item}`)
    }
  })
})
const terminated = once(process, 'SIGTERM')
process.send?.('ready')
await terminated
const stopped = server.stop()
process.send?.('stopping')
await stopped
await peer.stop()
process.exit()
