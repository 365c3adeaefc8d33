/** Garage on loopback, with the bucket `files`. It ignores the conditions of a write. */
import { execFile, spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import getPort from 'get-port'
import { endWithThisProcess } from '../processes/own-children.ts'
import { poll } from '../poll.ts'
import { withBucket, type S3Server } from './s3-server.ts'

const hex = (bytes: number): string => randomBytes(bytes).toString('hex')
const freeAddress = async (): Promise<string> => `127.0.0.1:${await getPort({ host: '127.0.0.1' })}`

export async function startGarage(program: string, folder: string): Promise<S3Server> {
  const key = { accessKeyId: `GK${hex(12)}`, secretAccessKey: hex(32) }
  const [rpc, address] = [await freeAddress(), await freeAddress()]
  const env = { GARAGE_CONFIG_FILE: join(folder, 'garage.toml'), GARAGE_RPC_SECRET: hex(32) }
  await writeFile(
    env.GARAGE_CONFIG_FILE,
    `metadata_dir = '${join(folder, 'garage-meta')}'
    data_dir = '${join(folder, 'garage-data')}'
    replication_factor = 1
    rpc_bind_addr = '${rpc}'
    rpc_public_addr = '${rpc}'
    s3_api = { s3_region = 'us-east-1', api_bind_addr = '${address}' }`
  )
  const child = spawn(program, ['server'], { env, stdio: 'ignore' })
  endWithThisProcess(child)
  const run = async (command: string): Promise<string> =>
    (await promisify(execFile)(program, command.split(' '), { env })).stdout
  await poll('Garage', () => run('status').then(Boolean, () => false))
  const [node] = (await run('node id --quiet')).split('@')
  await run(`layout assign --zone test --capacity 1G ${node}`)
  await run('layout apply --version 1')
  await run(`key import --yes ${key.accessKeyId} ${key.secretAccessKey}`)
  await run(`key allow --create-bucket ${key.accessKeyId}`)
  return withBucket(child, { bucketUrl: `http://${address}/files`, ...key })
}
