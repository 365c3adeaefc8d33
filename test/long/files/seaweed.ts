/** SeaweedFS, with a bucket that has the CORS settings of the guide. */
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import getPort from 'get-port'
import type { S3Options } from '../../../src/entry/files-server.ts'
import { stepsOf } from '../../setup/followed-page.ts'
import { startSeaweed } from '../../setup/buckets/seaweed.ts'

export const freePort = (): Promise<number> => getPort({ host: '127.0.0.1' })

export async function seaweedFor(
  origin: string,
  program: string,
  folder: string
): Promise<S3Options> {
  const { options, client } = await startSeaweed(program, folder)
  const block =
    stepsOf('docs/operating/production.md').find(({ file }) => file === 'cors.json')?.text ?? ''
  const [rule = {}] = JSON.parse(block.replace('https://tasks.example', origin)) as Record<
    string,
    string[]
  >[]
  // The API takes XML, which has an element for each value of a list.
  const elements = Object.entries(rule).flatMap(([name, values]) =>
    values.map(value => `<${name.slice(0, -1)}>${value}</${name.slice(0, -1)}>`)
  )
  const body = `<CORSConfiguration><CORSRule>${elements.join('')}</CORSRule></CORSConfiguration>`
  const headers = { 'content-md5': createHash('md5').update(body).digest('base64') }
  const answer = await client.fetch(`${options.bucketUrl}?cors`, { method: 'PUT', body, headers })
  assert.equal(answer.status, 200)
  return options
}
