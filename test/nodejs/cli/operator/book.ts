/** An expense book in one process or on a ring, with an operator's commands beside it. */
import { join } from 'node:path'
import { expect, onTestFinished } from 'vitest'
import type { Collection, Peer } from '../../../../src/entry/nodejs.ts'
import { ringTools } from '../../../../src/platforms/nodejs/control/ring-tools.ts'
import { controlServer } from '../../../../src/platforms/nodejs/control/server.ts'
import { addressOf, startCluster, temporaryFolder } from '../../../setup/peers.ts'
import { runCommand, type TestTerminalOptions } from '../../../setup/processes/test-terminal.ts'
import { backEnd, browserAt, delivered, listening, smallRing } from '../../app/server/app.ts'

export const withModel = ['--model', join(import.meta.dirname, 'model.ts')]

const grants = ['expenses', 'photos'].map(prefix => ({ prefix, read: true, write: true }))
const login = () => ({ user: 'ben', grants })

/** Runs commands in `folder`. `ok` expects success, and gives the output of `--json`. */
export function commands(folder: string, access: readonly string[]) {
  const run = (words: readonly string[], options: TestTerminalOptions = {}) =>
    runCommand([...words, ...access], { folder, stdin: '', ...options })
  const ok = async (...words: readonly string[]): Promise<unknown> => {
    const { code, text, stderr } = await run([...words, '--json'])
    expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
    return JSON.parse(text)
  }
  const answering = (typed: string, words: readonly string[]) =>
    runCommand([...words, ...access], { folder, typed, isTerminal: true })
  return { folder, run, ok, answering }
}

export async function book() {
  const { mesh, data } = await backEnd({ login })
  return { mesh, data, peer: mesh.peer, ...commands(await temporaryFolder(), ['--data', data]) }
}

/** With Ben's device, which stays offline from `goOffline` until the function that it returns. */
export async function bookWithDevice() {
  const [app, { server, url }] = [await book(), await listening()]
  app.mesh.attach(server)
  const ben = await (await browserAt(url))()
  const goOffline = async () => {
    await delivered(ben)
    await app.mesh.stop()
    const { mesh } = await backEnd({ login, data: app.data })
    const comeBack = async (): Promise<void> => {
      mesh.attach(server)
      await delivered(ben)
    }
    return { peer: mesh.peer, comeBack }
  }
  return { ...app, ben, goOffline }
}

/** Two servers, each of which has half of the lists. The commands join over the network. */
export async function ring() {
  const peers = await startCluster(2, { ...smallRing, replicas: 1, open: true })
  const [peer, folder] = [peers[0] as Peer, await temporaryFolder()]
  const servers = await Promise.all(
    peers.map(async one => {
      const data = await temporaryFolder()
      const control = await controlServer(Object.assign(one, ringTools(one)), data)
      onTestFinished(() => control.close(async () => {}))
      return { peerId: one.peerId, ...commands(folder, ['--data', data]) }
    })
  )
  const cluster = ['--cluster', 'test', '--open', '--partitions', '64', '--replicas', '1']
  return { peer, servers, ...commands(folder, ['--join', addressOf(peer), ...cluster]) }
}

export async function contentsOf<Value>(
  collection: Pick<Collection<Value>, 'entries'>
): Promise<Record<string, Value>> {
  const { entries, unreadable } = await collection.entries()
  expect(unreadable).toEqual([])
  return Object.fromEntries(entries.map(({ id, value }) => [id, value]))
}
