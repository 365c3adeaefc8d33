/** What the real S3 servers of the tests share. */
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { AwsClient } from 'aws4fetch'
import type { S3Options } from '../../../src/entry/files-server.ts'
import { endWithThisProcess } from '../processes/own-children.ts'
import { poll } from '../poll.ts'

export interface S3Server {
  readonly options: S3Options
  /** Signs with the server's key. */
  readonly client: AwsClient
  readonly stop: () => Promise<void>
}

/** The program, if it is on the PATH. */
export function installed(name: string): string | undefined {
  const paths = (process.env['PATH'] ?? '').split(delimiter).map(folder => join(folder, name))
  return paths.find(path => existsSync(path))
}

/** Makes the bucket as soon as the server that has just been started takes it. */
export async function withBucket(child: ChildProcess, options: S3Options): Promise<S3Server> {
  endWithThisProcess(child)
  const exited = once(child, 'exit')
  const { bucketUrl, accessKeyId, secretAccessKey } = options
  const signing = { accessKeyId, secretAccessKey, service: 's3', region: 'us-east-1' }
  const client = new AwsClient({ ...signing, retries: 0 })
  // It has no event for being ready.
  await poll('the bucket', async () => {
    if (child.exitCode !== null)
      throw new Error(`${child.spawnfile} has exited with ${child.exitCode}.`)
    return (await client.fetch(bucketUrl, { method: 'PUT' }).catch(() => undefined))?.ok === true
  })
  const stop = async (): Promise<void> => {
    child.kill('SIGKILL')
    await exited
  }
  return { options, client, stop }
}
