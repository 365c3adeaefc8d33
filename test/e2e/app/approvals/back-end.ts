/** A back end as a process. With the word `doomed` it is killed between the steps of an action. */
import { z } from 'zod'
import { defineAction, refuse, serveActions } from '../../../../src/entry/actions.ts'
import {
  authorityOf,
  counter,
  createPeer,
  issueTicket,
  text
} from '../../../../src/entry/nodejs.ts'

const [key, [join, fate]] = [process.env['DYNAMESH_KEY'] ?? '', process.argv.slice(2)]
const cluster = 'expenses'
const peer = await createPeer({
  cluster,
  authority: authorityOf(key),
  ticket: ({ peerId }) => issueTicket(key, { cluster, peerId, role: 'operator' }),
  storage: 'memory',
  weight: 0,
  listen: [],
  join
})
serveActions(peer, {
  approve: defineAction({
    input: z.string(),
    decide: async (id, { claim }) => ((await claim(id)) ? id : refuse('It is approved already.')),
    async apply(id, { update, user }) {
      await update(peer.collection('totals', { of: counter() }), 'paid', (sum = 0) => sum + 20)
      if (fate === 'doomed') process.kill(process.pid, 'SIGKILL')
      await update(peer.collection('approvers', { of: text() }), id, () => user)
    }
  })
})
