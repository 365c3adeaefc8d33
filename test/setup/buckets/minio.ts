/** MinIO on loopback, with the bucket `files`. */
import { spawn } from 'node:child_process'
import { join } from 'node:path'
import getPort from 'get-port'
import { withBucket, type S3Server } from './s3-server.ts'

export async function startMinio(program: string, folder: string): Promise<S3Server> {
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
  return withBucket(child, { bucketUrl: `http://${address}/files`, ...key })
}
