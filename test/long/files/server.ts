/** The file server, as a process that can be killed. `/plain` is the rival: a bare upload. */
import { createReadStream, createWriteStream } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import {
  filesHandler,
  folderStorage,
  s3Storage,
  type S3Options
} from '../../../src/entry/files-server.ts'
import { nodejsListener } from '../../../src/entry/http.ts'

const { port, origin, folder, s3 } = JSON.parse(process.argv[2] ?? '') as {
  port: number
  origin: string
  folder: string
  s3?: S3Options
}
const listener = nodejsListener(
  filesHandler({
    storage: s3 ? s3Storage(s3) : folderStorage(join(folder, 'files')),
    origins: [origin],
    clientTimeoutMs: 5000,
    login: () => ({ user: 'ada', grants: [{ prefix: 'board', read: true, write: true }] })
  })
)
createServer((request, response) => {
  if (request.url !== '/plain') return listener(request, response)
  response
    .setHeader('access-control-allow-origin', origin)
    .setHeader('access-control-allow-methods', 'PUT')
  const [file, highWaterMark] = [join(folder, 'plain'), 2 ** 20]
  if (request.method === 'GET') void pipeline(createReadStream(file, { highWaterMark }), response)
  else if (request.method !== 'PUT') response.end()
  else
    void pipeline(request, createWriteStream(file, { flush: true, highWaterMark })).then(() =>
      response.end()
    )
}).listen(port, '127.0.0.1', () => process.send?.('ready'))
