/** SeaweedFS, with a bucket that has the CORS settings of the guide. */
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import getPort from 'get-port'
import type { S3Options } from '../../../src/entry/files-server.ts'
import { readText } from '../../setup/project.ts'
import { startSeaweed } from '../../setup/seaweed.ts'

export const freePort = (): Promise<number> => getPort({ host: '127.0.0.1' })

export async function seaweedFor(
  origin: string,
  program: string,
  folder: string
): Promise<S3Options> {
  const { options, client } = await startSeaweed(program, folder)
  const [rules = ''] =
    /<CORSConfiguration>.*<\/CORSConfiguration>/s.exec(readText('docs/guides/attachments.md')) ?? []
  const body = rules.replace('https://app.example', origin)
  const headers = { 'content-md5': createHash('md5').update(body).digest('base64') }
  const answer = await client.fetch(`${options.bucketUrl}?cors`, { method: 'PUT', body, headers })
  assert.equal(answer.status, 200)
  return options
}
