/** `npm run long -- relay-files [folder] [workerd] [minio] [costs]`: see `../README.md`. */
import assert from 'node:assert/strict'
import { folderUntilExit } from '../../setup/folders.ts'
import { relayProcess } from '../../setup/relay/mailbox-relay-process.ts'
import { startMinio } from '../../setup/buckets/minio.ts'
import { installed } from '../../setup/buckets/s3-server.ts'
import { workerdRelay } from '../../setup/workerd/workerd-relay.ts'
import { costs } from './costs.ts'
import { killDuringUploads, type Killable } from './kills.ts'

async function relayOn(storage: string, env: Record<string, string> = {}): Promise<Killable> {
  const { url, program } = await relayProcess(['--mailboxes', storage, '--files'], env)
  return { url, kill: () => program.stop('SIGKILL') }
}

function folder(): Promise<void> {
  const storage = folderUntilExit('files')
  return killDuringUploads('folder', () => relayOn(storage))
}

function workerd(): Promise<void> {
  const storage = folderUntilExit('objects')
  return killDuringUploads('workerd', () => workerdRelay(storage, { files: true }))
}

async function minio(): Promise<void> {
  const program = installed('minio') ?? assert.fail('minio is not on the PATH')
  const { options, stop } = await startMinio(program, folderUntilExit('minio'))
  const env = {
    AWS_ENDPOINT_URL_S3: new URL(options.bucketUrl).origin,
    AWS_REGION: 'us-east-1',
    AWS_ACCESS_KEY_ID: options.accessKeyId,
    AWS_SECRET_ACCESS_KEY: options.secretAccessKey,
    AWS_SESSION_TOKEN: ''
  }
  try {
    await killDuringUploads('minio', () => relayOn('s3://files/relay', env))
  } finally {
    await stop()
  }
}

const parts = new Map(Object.entries({ folder, workerd, minio, costs }))
const chosen = process.argv.slice(2)

for (const name of chosen.length > 0 ? chosen : parts.keys())
  await (parts.get(name) ?? assert.fail(`There is no part ${name}.`))()
