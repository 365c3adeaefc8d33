/**
 * Three members of etcd, if it is installed. Its leader is asked over HTTP/1.1 with kept
 * connections; reads are linearizable.
 */
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { Agent, request, type IncomingMessage } from 'node:http'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { setTimeout as pause } from 'node:timers/promises'
import { freePorts } from '../../../src/cli/start/listen.ts'

export interface Etcd {
  put(): Promise<unknown>
  get(): Promise<unknown>
  stop(): Promise<unknown>
}

export async function startEtcd(folder: string, valueBytes: number): Promise<Etcd | undefined> {
  if (spawnSync('etcd', ['--version']).status !== 0) return undefined
  const urls = (await freePorts('127.0.0.1', 6)).map(port => `http://127.0.0.1:${port}`)
  const members = [0, 1, 2].map(number => ({
    name: `etcd${number}`,
    client: urls[number] ?? '',
    peer: urls[number + 3] ?? ''
  }))
  const cluster = members.map(({ name, peer }) => `${name}=${peer}`).join()
  const children = members.map(({ name, client, peer }) => {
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
      { stdio: 'ignore' }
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
  for (let attempt = 0; attempt < 300; attempt++) {
    const url = `${members[attempt % 3]?.client}/v3`
    const status = await post(`${url}/maintenance/status`, {}).catch(() => '')
    if (/"member_id":("\d+").*"leader":\1/.test(status)) {
      const value = Buffer.alloc(valueBytes, 7).toString('base64')
      let keys = 0
      const put = (): Promise<unknown> =>
        post(`${url}/kv/put`, { key: btoa(`key:${keys++}`), value })
      return {
        put,
        get: () =>
          post(`${url}/kv/range`, { key: btoa(`key:${Math.floor(Math.random() * keys)}`) }),
        stop
      }
    }
    await pause(100)
  }
  await stop()
  throw new Error('etcd elected no leader')
}
