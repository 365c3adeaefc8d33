/** The S3 server of SeaweedFS on loopback, with the bucket `files`. */
import { spawn } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { freePorts } from '../../../src/cli/start/listen.ts'
import { withBucket, type S3Server } from './s3-server.ts'

export async function startSeaweed(program: string, folder: string): Promise<S3Server> {
  const key = { accessKeyId: 'test', secretAccessKey: crypto.randomUUID() }
  const credentials = [{ accessKey: key.accessKeyId, secretKey: key.secretAccessKey }]
  const [data, config] = [join(folder, 'seaweed'), join(folder, 's3.json')]
  mkdirSync(data)
  const identities = [{ name: 'test', credentials, actions: ['Admin'] }]
  writeFileSync(config, JSON.stringify({ identities }))
  const names = ['s3', 'master', 'volume', 'filer'].flatMap(name => [
    `${name}.port`,
    `${name}.port.grpc`
  ])
  const ports = await freePorts('127.0.0.1', names.length)
  const flags = [
    ...'server -ip=127.0.0.1 -ip.bind=127.0.0.1 -master.telemetry=false -volume.max=32'.split(' '),
    ...names.map((name, index) => `-${name}=${ports[index]}`),
    ...['-s3', '-s3.port.iceberg=0', `-s3.config=${config}`, `-dir=${data}`]
  ]
  // It gets no credentials and no proxy from the environment.
  const env = { PATH: process.env['PATH'], HOME: folder, AWS_EC2_METADATA_DISABLED: 'true' }
  const child = spawn(program, flags, { cwd: data, env, stdio: 'ignore' })
  return withBucket(child, { bucketUrl: `http://127.0.0.1:${ports[0]}/files`, ...key })
}
