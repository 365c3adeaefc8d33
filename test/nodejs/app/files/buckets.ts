/** Buckets for tests: a small S3 in memory, and MinIO and SeaweedFS if they are on the PATH. */
import { once } from 'node:events'
import { rmSync } from 'node:fs'
import { createServer, request as forward, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { onTestFinished } from 'vitest'
import {
  folderStorage,
  s3Storage,
  type FilesHandlerOptions,
  type FileStorage,
  type S3Options
} from '../../../../src/entry/files-server.ts'
import { newFolder } from '../../../setup/folders.ts'
import { startMinio } from '../../../setup/buckets/minio.ts'
import { installed, type S3Server } from '../../../setup/buckets/s3-server.ts'
import { startSeaweed } from '../../../setup/buckets/seaweed.ts'
import { smallS3 } from '../../../setup/buckets/small-s3.ts'
import { serve, type Middleware } from './file-server.ts'

const realServers = [
  { name: 'MinIO', program: installed('minio'), start: startMinio },
  { name: 'SeaweedFS', program: installed('weed'), start: startSeaweed }
].filter(({ program }) => program !== undefined)

export const s3Servers: readonly string[] = ['a small S3', ...realServers.map(({ name }) => name)]

export const storages: readonly string[] = ['a folder', ...s3Servers]

const started = new Map<string, Promise<S3Server>>()
let folder: string | undefined

/** Call it after the tests of a file. */
export async function stopBuckets(): Promise<void> {
  for (const server of started.values()) await (await server).stop()
  if (folder !== undefined) rmSync(folder, { recursive: true })
  started.clear()
  folder = undefined
}

/** An empty folder of a bucket, behind a proxy whose `before` a test can replace. */
export async function bucketOn(server: string): Promise<{
  readonly storage: FileStorage
  readonly options: S3Options
  readonly proxy: { before?: Middleware | undefined }
}> {
  let [listener, key] = [smallS3(), { accessKeyId: 'test', secretAccessKey: 'test' }]
  const real = realServers.find(({ name }) => name === server)
  if (real !== undefined) {
    folder ??= newFolder('buckets')
    const starting = started.get(server) ?? real.start(real.program ?? '', folder)
    started.set(server, starting)
    const { options } = await starting
    ;[listener, key] = [proxyTo(new URL(options.bucketUrl).origin), options]
  }
  const proxy: { before?: Middleware | undefined } = {}
  const front = createServer((request, response) => {
    const next = (): void => listener(request, response)
    return proxy.before ? void proxy.before(request, response, next) : next()
  })
  await once(front.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => front.close().closeAllConnections())
  const { port } = front.address() as AddressInfo
  // A plus is easily signed or read as a space.
  const bucketUrl = `http://127.0.0.1:${port}/files/c++${crypto.randomUUID()}`
  const options = { ...key, bucketUrl }
  return { storage: s3Storage(options), options, proxy }
}

/** The handler on one of `storages`. */
export async function serveOn(kind: string, options: Partial<FilesHandlerOptions> = {}) {
  const own = newFolder('uploads')
  onTestFinished(() => rmSync(own, { recursive: true, maxRetries: 3 }))
  const { storage, proxy } =
    kind === 'a folder' ? { storage: folderStorage(own), proxy: undefined } : await bucketOn(kind)
  // A last request may find the bucket closed.
  const site = await serve({ storage, onError: () => {}, ...options })
  const unfinished = async (): Promise<number> => {
    let count = 0
    for await (const _ of storage.extended?.unfinished() ?? []) count++
    return count
  }
  // The bytes go to the bucket, or else to the handler.
  return { ...site, storage, unfinished, front: proxy ?? site.state }
}

function proxyTo(origin: string): RequestListener {
  return (request, response) => {
    const { method, headers, url = '' } = request
    const inner = forward(origin + url, { method, headers, agent: false }, answer =>
      answer
        .on('error', () => {})
        .pipe(response.writeHead(answer.statusCode ?? 502, answer.headers))
    )
    request.pipe(inner.on('error', () => response.destroy()))
    response.on('close', () => inner.destroy())
  }
}
