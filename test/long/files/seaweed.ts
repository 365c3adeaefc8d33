/** A real S3 server on loopback, with a bucket that has the CORS settings of the guide. */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { createHash } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { AwsClient } from 'aws4fetch'
import getPort from 'get-port'
import type { S3Options } from '../../../src/entry/files-server.ts'
import { endWithThisProcess } from '../../setup/own-children.ts'
import { readText } from '../../setup/project.ts'
import { waitFor } from './waiting.ts'

export const freePort = (): Promise<number> => getPort({ host: '127.0.0.1' })

export async function startSeaweed(
  program: string,
  folder: string,
  origin: string
): Promise<S3Options> {
  const [accessKeyId, secretAccessKey] = ['test', crypto.randomUUID()]
  const credentials = [{ accessKey: accessKeyId, secretKey: secretAccessKey }]
  const [data, config, port] = [join(folder, 'seaweed'), join(folder, 's3.json'), await freePort()]
  mkdirSync(data)
  writeFileSync(
    config,
    JSON.stringify({ identities: [{ name: 'test', credentials, actions: ['Admin'] }] })
  )
  const flags =
    `server -ip=127.0.0.1 -ip.bind=127.0.0.1 -master.telemetry=false -s3 -s3.port=${port} -s3.port.iceberg=0 -volume.max=32`.split(
      ' '
    )
  for (const name of ['master.port', 'volume.port', 'filer.port'])
    flags.push(`-${name}=${await freePort()}`)
  for (const name of ['master', 'volume', 'filer', 's3'])
    flags.push(`-${name}.port.grpc=${await freePort()}`)
  // It gets no credentials and no proxy from the environment.
  const env = { PATH: process.env['PATH'], HOME: folder, AWS_EC2_METADATA_DISABLED: 'true' }
  endWithThisProcess(
    spawn(program, [...flags, `-dir=${data}`, `-s3.config=${config}`], {
      cwd: data,
      env,
      stdio: 'ignore'
    })
  )

  const bucketUrl = `http://127.0.0.1:${port}/files`
  const client = new AwsClient({
    accessKeyId,
    secretAccessKey,
    service: 's3',
    region: 'us-east-1',
    retries: 0
  })
  await waitFor('the bucket', () =>
    client.fetch(bucketUrl, { method: 'PUT' }).then(
      ({ ok }) => ok,
      () => false
    )
  )
  const [rules = ''] =
    /<CORSConfiguration>.*<\/CORSConfiguration>/s.exec(readText('docs/guides/attachments.md')) ?? []
  const body = rules.replace('https://app.example', origin)
  const headers = { 'content-md5': createHash('md5').update(body).digest('base64') }
  assert.equal(
    (await client.fetch(`${bucketUrl}?cors`, { method: 'PUT', body, headers })).status,
    200
  )
  return { bucketUrl, accessKeyId, secretAccessKey }
}
