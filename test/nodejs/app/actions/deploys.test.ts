/** Back ends as real processes, with a mock mail server that counts. */
import { fork, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { actionsOf, operateActions } from '../../../../src/entry/actions.ts'
import { authorityOf, counter, createKey, issueTicket } from '../../../../src/entry/nodejs.ts'
import { endWithThisProcess } from '../../../setup/processes/own-children.ts'
import { startPeer } from '../../../setup/peers.ts'
import { eventually } from '../../../setup/until.ts'

/** It holds each ping until the test lets it go, so an `apply` is as slow as the story needs. */
async function startMailServer() {
  const mails: string[] = []
  const pings: { item: string; pid: number; end(): void }[] = []
  const server = createServer(({ url = '' }, response) => {
    const [, kind, item = '', pid] = url.split('/')
    if (kind === 'mail') response.end(`${mails.push(item)}`)
    else pings.push({ item, pid: Number(pid), end: () => response.end() })
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  onTestFinished(() => (server.closeAllConnections(), void server.close()))
  const ping = async (number: number) => {
    await eventually(() => expect(pings.length).toBeGreaterThanOrEqual(number))
    return pings[number - 1] ?? expect.unreachable()
  }
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, mails, pings, ping }
}

test('each order is mailed once through a rolling deploy, a kill and a restore', async () => {
  const [cluster, key, mail] = ['shop', createKey(), await startMailServer()]
  const startServer = () =>
    startPeer({
      cluster,
      authority: authorityOf(key),
      ticket: ({ peerId }) => issueTicket(key, { cluster, peerId, role: 'operator' }),
      storage: 'memory',
      durable: true,
      listen: ['/ip4/127.0.0.1/tcp/0']
    })
  let server = await startServer()
  const backEnds = new Map<number | undefined, ChildProcess>()
  const startBackEnd = async (): Promise<void> => {
    const words = [server.status().addresses[0] ?? '', mail.url]
    const env = { ...process.env, DYNAMESH_KEY: key }
    const child = fork(new URL('back-end.ts', import.meta.url), words, { env, execArgv: [] })
    endWithThisProcess(child)
    onTestFinished(() => void child.kill('SIGKILL'))
    backEnds.set(child.pid, child)
    await once(child, 'message')
  }
  const actions = actionsOf(server, 'ada')
  await startBackEnd()

  // A new back end starts while the old one is in the middle of an order, and the old one stops.
  const tea = await actions.send('order', 'tea')
  const milk = await actions.send('order', 'milk')
  const first = await mail.ping(1)
  await Promise.all([startBackEnd(), startBackEnd()])
  const old = backEnds.get(first.pid) ?? expect.unreachable()
  const exited = once(old, 'exit')
  old.kill('SIGTERM')
  await once(old, 'message')
  first.end()
  await Promise.all([actions.answer(tea), exited])

  // The back end of the second order is killed after its mail.
  const second = await mail.ping(2)
  backEnds.get(second.pid)?.kill('SIGKILL')
  ;(await mail.ping(3)).end()
  await actions.answer(milk)

  // All machines are lost, with an order that nobody has begun.
  await operateActions(server).pause()
  await actions.send('order', 'bread')
  const backup: Uint8Array[] = []
  for await (const chunk of server.export()) backup.push(chunk)
  for (const child of backEnds.values()) child.kill('SIGKILL')
  await server.stop()
  server = await startServer()
  await startBackEnd()
  await server.import(backup)
  await operateActions(server).resume()
  ;(await mail.ping(4)).end()

  const { value } = await server.collection('totals', { of: counter() }).get('orders')
  expect([mail.mails, value]).toEqual([['tea', 'milk', 'bread'], 3])
  expect(mail.pings.map(({ item }) => item)).toEqual(['tea', 'milk', 'milk', 'bread'])
}, 180_000)
