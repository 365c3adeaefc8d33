/** A real S3 server on loopback, with the bucket `files`. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { setInterval } from 'node:timers/promises'
import { AwsClient } from 'aws4fetch'
import getPort from 'get-port'
import type { S3Options } from '../../src/entry/files-server.ts'
import { endWithThisProcess } from './own-children.ts'

/** The program `minio`, if it is on the PATH. */
export const installedMinio: string | undefined = (process.env['PATH'] ?? '')
  .split(delimiter)
  .map(folder => join(folder, 'minio'))
  .find(path => existsSync(path))

export async function startMinio(
  program: string,
  folder: string
): Promise<{ readonly options: S3Options; readonly stop: () => Promise<void> }> {
  const key = { accessKeyId: 'test', secretAccessKey: crypto.randomUUID() }
  const address = `127.0.0.1:${await getPort({ host: '127.0.0.1' })}`
  // It gets no credentials and no proxy from the environment, and looks for no update.
  const env = {
    HOME: folder,
    MINIO_ROOT_USER: key.accessKeyId,
    MINIO_ROOT_PASSWORD: key.secretAccessKey,
    MINIO_BROWSER: 'off',
    MINIO_UPDATE: 'off'
  }
  const flags = ['server', '--quiet', '--address', address, join(folder, 'minio')]
  const child = spawn(program, flags, { env, stdio: 'ignore' })
  endWithThisProcess(child)
  const exited = once(child, 'exit')
  const bucketUrl = `http://${address}/files`
  const client = new AwsClient({ ...key, service: 's3', region: 'us-east-1', retries: 0 })
  // It has no event for being ready.
  for await (const _ of setInterval(100)) {
    if ((await client.fetch(bucketUrl, { method: 'PUT' }).catch(() => undefined))?.ok) break
    if (child.exitCode !== null) throw new Error(`${program} has exited with ${child.exitCode}.`)
  }
  const stop = async (): Promise<void> => {
    child.kill('SIGKILL')
    await exited
  }
  return { options: { bucketUrl, ...key }, stop }
}
