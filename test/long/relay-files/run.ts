/** `npm run long -- relay-files [folder] [workerd] [minio] [older] [costs]`: see `../README.md`. */
import assert from 'node:assert/strict'
import type * as RelayEntry from '../../../src/entry/relay.ts'
import { AlbumMember, newPhoto } from '../../setup/relay/album-member.ts'
import { folderUntilExit } from '../../setup/folders.ts'
import { relayProcess } from '../../setup/relay/mailbox-relay-process.ts'
import { startMinio } from '../../setup/buckets/minio.ts'
import { entryOfRelease } from '../../setup/release-sources.ts'
import { installed } from '../../setup/buckets/s3-server.ts'
import { workerdRelay } from '../../setup/workerd/workerd-relay.ts'
import { costs } from './costs.ts'
import { killDuringUploads, type Killable } from './kills.ts'

const release080 = 'a9ec7d02'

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

/** An operator goes back to 0.8.0, and returns. */
async function older(): Promise<void> {
  const [storage, photo] = [folderUntilExit('files'), newPhoto()]
  const first = await relayOn(storage)
  const ada = await new AlbumMember(first.url).join()
  await ada.upload(photo)
  await first.kill()
  const { startRelay } = await entryOfRelease<typeof RelayEntry>(release080, 'relay')
  const released = await startRelay({ port: 0, mailboxes: { storage } })
  await new AlbumMember(released.url).join()
  await released.stop()
  const second = await relayOn(storage)
  ada.relayUrl = second.url
  assert(await ada.reads(photo))
  await second.kill()
  console.log('older: a relay of 0.8.0 has used the folder, and has left its files as they were')
}

const parts = new Map(Object.entries({ folder, workerd, minio, older, costs }))
const chosen = process.argv.slice(2)

for (const name of chosen.length > 0 ? chosen : parts.keys())
  await (parts.get(name) ?? assert.fail(`There is no part ${name}.`))()
