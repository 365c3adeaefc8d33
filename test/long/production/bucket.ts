/** MinIO at `https://s3.example`, with the buckets `files` and `backups`. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import { createServer } from 'node:tls'
import { AwsClient } from 'aws4fetch'
import { startMinio } from '../../setup/buckets/minio.ts'
import { installed } from '../../setup/buckets/s3-server.ts'
import { router } from './machines.ts'

export interface Bucket {
  /** For the commands of the page. */
  readonly variables: Readonly<Record<string, string>>
  ask(path: string, request?: RequestInit): Promise<string>
  /** Of all objects in `files`. */
  sizes(): Promise<readonly number[]>
}

/** It ends with this process. */
export async function startBucket(folder: string): Promise<Bucket> {
  const { options } = await startMinio(installed('minio') ?? 'minio', folder)
  const [cert, key] = ['fullchain', 'privkey'].map(name =>
    readFileSync(join(folder, `tls/${name}.pem`))
  )
  createServer({ cert, key }, socket => {
    const inner = connect(Number(new URL(options.bucketUrl).port), '127.0.0.1')
    pipeline(socket, inner, socket, () => {})
  }).listen(443, router)
  const client = new AwsClient({ ...options, service: 's3', region: 'us-east-1' })
  assert.ok((await client.fetch(new URL('/backups', options.bucketUrl), { method: 'PUT' })).ok)
  return {
    variables: { KEY_ID: options.accessKeyId, KEY_SECRET: options.secretAccessKey },
    async sizes(this: Bucket) {
      const sizes: number[] = []
      for (let after = ''; ;) {
        const page = await this.ask(`?list-type=2&start-after=${encodeURIComponent(after)}`)
        for (const [, key = '', size] of page.matchAll(/<Key>(.*?)<.*?<Size>(\d+)/g)) {
          sizes.push(Number(size))
          after = key
        }
        if (!page.includes('<IsTruncated>true')) return sizes
      }
    },
    async ask(path, request) {
      const answer = await client.fetch(options.bucketUrl + path, request)
      assert.equal(answer.status, 200)
      return answer.text()
    }
  }
}
