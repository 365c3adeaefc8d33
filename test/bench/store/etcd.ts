/**
 * A cluster of etcd, if it is installed. Its leader is asked over HTTP/1.1 with kept
 * connections; reads are linearizable.
 */
import { spawn, spawnSync, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { Agent, request, type IncomingMessage } from 'node:http'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { setTimeout as pause } from 'node:timers/promises'
import { freePorts } from '../../../src/cli/start/listen.ts'

export interface Etcd {
  readonly children: readonly ChildProcess[]
  /** The number of the member that leads now. */
  leader(): Promise<number>
  put(member?: number): Promise<unknown>
  get(): Promise<unknown>
  stop(): Promise<unknown>
}

export async function startEtcd(
  folder: string,
  valueBytes: number,
  { count, firstGid }: { count: number; firstGid?: number } = { count: 3 }
): Promise<Etcd | undefined> {
  if (spawnSync('etcd', ['--version']).status !== 0) return undefined
  const urls = (await freePorts('127.0.0.1', 2 * count)).map(port => `http://127.0.0.1:${port}`)
  const members = Array.from({ length: count }, (_, number) => ({
    name: `etcd${number}`,
    client: urls[number] ?? '',
    peer: urls[number + count] ?? ''
  }))
  const cluster = members.map(({ name, peer }) => `${name}=${peer}`).join()
  const children = members.map(({ name, client, peer }, number) => {
    const forClients = ['--listen-client-urls', client, '--advertise-client-urls', client]
    const forPeers = [
      '--listen-peer-urls',
      peer,
      '--initial-advertise-peer-urls',
      peer,
      '--initial-cluster',
      cluster
    ]
    return spawn(
      'etcd',
      ['--name', name, '--data-dir', join(folder, name), ...forClients, ...forPeers],
      { stdio: 'ignore', gid: firstGid && firstGid + number }
    )
  })
  const agent = new Agent({ keepAlive: true })
  const stop = (): Promise<unknown> =>
    Promise.all(children.filter(child => child.kill('SIGKILL')).map(child => once(child, 'exit')))
  const post = async (url: string, body: object): Promise<string> => {
    const [response] = (await once(
      request(url, { method: 'POST', agent }).end(JSON.stringify(body)),
      'response'
    )) as [IncomingMessage]
    if (response.statusCode !== 200) throw new Error(`etcd answered ${await text(response)}`)
    return text(response)
  }
  const leader = async (): Promise<number> => {
    for (let attempt = 0; attempt < 300; attempt++) {
      const url = `${members[attempt % count]?.client}/v3/maintenance/status`
      const status = await post(url, {}).catch(() => '')
      if (/"member_id":("\d+").*"leader":\1/.test(status)) return attempt % count
      await pause(100)
    }
    await stop()
    throw new Error('etcd elected no leader')
  }
  const first = await leader()
  const value = Buffer.alloc(valueBytes, 7).toString('base64')
  let keys = 0
  return {
    children,
    leader,
    put: (member = first) =>
      post(`${members[member]?.client}/v3/kv/put`, { key: btoa(`key:${keys++}`), value }),
    get: () =>
      post(`${members[first]?.client}/v3/kv/range`, {
        key: btoa(`key:${Math.floor(Math.random() * keys)}`)
      }),
    stop
  }
}
