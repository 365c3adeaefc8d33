/** The start of the team board, while its edge peer is as silent as on a very busy machine. */
import { expect, test } from 'vitest'
import {
  authorityOf,
  createKey,
  createPeer,
  issueTicket,
  type Peer,
  type PeerOptions
} from '../../../src/entry/nodejs.ts'
import { serveTeams } from '../../../src/entry/teams-server.ts'
import { collectionsOf } from '../../../src/entry/teams.ts'
import { cluster, model } from '../../../web/examples/team-board/model.ts'
import { patience, type Patiently } from '../../../web/examples/team-board/server/patience.ts'
import { addSampleBoard } from '../../../web/examples/team-board/server/sample-board.ts'

const teamsAt = (peer: Peer) => serveTeams(peer, model, { renew: async () => {} })
const key = createKey()
const server: PeerOptions = {
  cluster,
  storage: 'memory',
  durable: true,
  authority: authorityOf(key),
  ticket: ({ peerId }) => issueTicket(key, { cluster, peerId, role: 'operator' })
}

test('the sample board is written once, though the ring is not there yet and an answer is lost', async () => {
  await using edge = await createPeer({ ...server, listen: ['/ip4/127.0.0.1/tcp/0'] })
  const join = edge.status().addresses
  edge.cutNetwork(true)
  await using app = await createPeer({ ...server, weight: 0, listen: [], join, timeoutMs: 1000 })
  // The first write of the board's state is stored, and its answer never leaves.
  let isLost = false
  edge.addEventListener('key:changed', ({ detail }) => {
    if (isLost || !new TextDecoder().decode(detail.key).startsWith('@teams:roster:')) return
    isLost = true
    edge.cutNetwork(true)
  })

  const told: string[] = []
  const bringBack = (line: string): void => {
    told.push(line)
    edge.cutNetwork(false)
  }
  // Each step has a patience of its own, so that each failure is told at once.
  const patiently: Patiently = step => patience(bringBack)(step)
  const teams = teamsAt(app)
  await addSampleBoard(app, teams, 0, patiently)

  expect(told[0]).toMatch(/^Waiting for the edge peers\..*has not met its cluster yet/)
  expect(told).toContainEqual(expect.stringContaining('did not reach a majority'))
  const boardsOf = async (user: string) => (await teams.teamsOf(user)).map(({ id }) => id)
  const boards = await boardsOf('cyd')
  expect(await boardsOf('ada')).toEqual(boards)
  expect(
    await Promise.all(
      boards.map(async board => (await collectionsOf(edge, model).team(board).board.keys()).length)
    )
  ).toEqual([11])
})

test('a failure that cannot pass ends the start', async () => {
  const stopped = await createPeer({ ...server, listen: [] })
  const teams = teamsAt(stopped)
  await stopped.stop()
  const start = addSampleBoard(stopped, teams, 0, patience(expect.unreachable))
  await expect(start).rejects.toMatchObject({ code: 'ERR_CLOSED' })
})
