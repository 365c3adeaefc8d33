/** `dynamesh start --model`, as a process. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { grantsFor } from '../../../../src/app/members/grants.ts'
import { checkedRules } from '../../../../src/app/model/rules.ts'
import { authorityOf, createKey, issueTicket, number } from '../../../../src/entry/nodejs.ts'
import { defineModel } from '../../../../src/entry/teams.ts'
import { startPeer, temporaryFolder } from '../../../setup/peers.ts'
import { RunningPeer, runProcess } from '../../../setup/processes/program-process.ts'
import { outcomeOf } from './plumbers.ts'

const source = `
import { number } from 'dynamesh'
import { defineModel } from 'dynamesh/teams'
export const model = defineModel({
  collections: { votes: { of: number() } },
  public: { votes: { add: true, if: ({ id, user }) => id === user || 'Vote under your own name.' } }
})`

test('a server of dynamesh start checks each write by the model that it is given', async () => {
  const [folder, key, cluster] = [await temporaryFolder(), createKey(), 'test']
  const [data, ticketFile, file] = ['data', 'ticket', 'model.mjs'].map(name =>
    join(folder, name)
  ) as [string, string, string]
  const authority = authorityOf(key)
  const flags = [
    '--cluster',
    cluster,
    '--authority',
    authority,
    '--ticket-file',
    ticketFile,
    '--model',
    file
  ]
  const peerId = (await runProcess(['id', '--data', data])).text.trim()
  await writeFile(ticketFile, issueTicket(key, { cluster, peerId, role: 'replica' }))
  await writeFile(file, 'export const roles = {}')
  expect(await runProcess(['start', '--data', data, ...flags])).toMatchObject({
    code: 78,
    stderr: expect.stringContaining('exports no result of defineModel')
  })

  await writeFile(file, source)
  const server = new RunningPeer(data, flags)
  onTestFinished(async () => void (await server.stop()))
  const same = defineModel({
    collections: { votes: { of: number() } },
    public: { votes: { add: true } }
  })
  const grants = grantsFor(checkedRules(same), 'ada', undefined, [])
  const ada = await startPeer({
    authority,
    join: (await server.addresses()).slice(0, 1),
    ticket: asked => issueTicket(key, { cluster, peerId: asked.peerId, grants })
  })
  const votes = ada.collection('votes', { of: number() })
  expect(await outcomeOf(votes.put('ben', 1))).toBe('Vote under your own name.')
  expect(await outcomeOf(votes.put('ada', 1))).toBe('taken')
  expect(await outcomeOf(votes.put('ada', 2))).toBe('You may not change this entry.')
})
