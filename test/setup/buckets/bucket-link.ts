/** A real S3 server behind a link that counts requests, and that a test can cut or disturb. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { pipeline } from 'node:stream'
import { startGarage } from './garage.ts'
import { startMinio } from './minio.ts'
import { installed } from './s3-server.ts'
import { startSeaweed } from './seaweed.ts'

export interface BucketLink {
  /** Those of a continuous backup in this bucket. */
  readonly variables: Readonly<Record<string, string>>
  /** The method and the path of each request, and the bytes that it has sent. */
  readonly requests: { readonly line: string; readonly bytes: number }[]
  isCut: boolean
  /** The share of requests that are stalled or reset, half of them after the server has acted. */
  faultShare: number
  readonly faults: { stalled: number; reset: number }
  stop(): Promise<void>
}

const servers = { minio: startMinio, weed: startSeaweed, garage: startGarage }

export async function bucketLink(name: keyof typeof servers, folder: string): Promise<BucketLink> {
  const program = installed(name) ?? assert.fail(`Put ${name} on the PATH. conda-forge has it.`)
  const { options, stop } = await servers[name](program, folder)
  const server = createServer((incoming, outgoing) => {
    const { method, headers, url: path } = incoming
    if (link.isCut) return void incoming.socket.destroy()
    link.requests.push({ line: `${method} ${path}`, bytes: Number(headers['content-length'] ?? 0) })
    const isFaulty = Math.random() < link.faultShare
    const fail = (): void => {
      const kind = Math.random() < 0.5 ? 'stalled' : 'reset'
      link.faults[kind]++
      if (kind === 'stalled') incoming.resume()
      else outgoing.socket?.resetAndDestroy()
    }
    if (isFaulty && Math.random() < 0.5) return fail()
    const passed = request(options.bucketUrl, { method, headers, path }, answer => {
      // The app may have been killed meanwhile.
      if (outgoing.destroyed) answer.resume()
      else if (isFaulty) answer.resume().on('end', fail)
      else pipeline(answer, outgoing.writeHead(answer.statusCode ?? 502, answer.headers), () => {})
    })
    passed.on('error', () => outgoing.destroy())
    pipeline(incoming, passed, () => {})
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const link: BucketLink = {
    variables: {
      DYNAMESH_BACKUP: 's3://files/my-app',
      DYNAMESH_BACKUP_SECRET: crypto.randomUUID(),
      AWS_ENDPOINT_URL_S3: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
      AWS_REGION: 'us-east-1',
      AWS_ACCESS_KEY_ID: options.accessKeyId,
      AWS_SECRET_ACCESS_KEY: options.secretAccessKey,
      AWS_SESSION_TOKEN: ''
    },
    requests: [],
    isCut: false,
    faultShare: 0,
    faults: { stalled: 0, reset: 0 },
    stop: () => (server.close().closeAllConnections(), stop())
  }
  return link
}
