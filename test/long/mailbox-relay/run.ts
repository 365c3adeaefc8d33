/** `npm run long -- mailbox-relay [folder] [minio] [page]`: see `../README.md`. */
import assert from 'node:assert/strict'
import { folderUntilExit } from '../../setup/folders.ts'
import { startMinio } from '../../setup/buckets/minio.ts'
import { installed } from '../../setup/buckets/s3-server.ts'
import { killDuringAppends } from './kills.ts'
import { page } from './page.ts'

const folder = (): Promise<void> => killDuringAppends(folderUntilExit('mail'), {})

async function minio(): Promise<void> {
  const program = installed('minio') ?? assert.fail('minio is not on the PATH')
  const { options, stop } = await startMinio(program, folderUntilExit('minio'))
  try {
    await killDuringAppends('s3://files/relay', {
      AWS_ENDPOINT_URL_S3: new URL(options.bucketUrl).origin,
      AWS_REGION: 'us-east-1',
      AWS_ACCESS_KEY_ID: options.accessKeyId,
      AWS_SECRET_ACCESS_KEY: options.secretAccessKey,
      AWS_SESSION_TOKEN: ''
    })
  } finally {
    await stop()
  }
}

const parts = new Map(Object.entries({ folder, minio, page }))
const chosen = process.argv.slice(2)

for (const name of chosen.length > 0 ? chosen : parts.keys())
  await (parts.get(name) ?? assert.fail(`there is no part ${name}`))()
