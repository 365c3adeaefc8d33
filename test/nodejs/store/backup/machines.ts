/** Machines of one app, each with a way to the bucket that a test can cut. */
import { createServer, type RequestListener } from 'node:http'
import { join } from 'node:path'
import type { BackupOptions, ServerOptions } from '../../../../src/entry/server.ts'
import { backedUp } from '../../../../src/store/extension/hooks.ts'
import { temporaryFolder } from '../../../setup/peers.ts'
import { smallS3 } from '../../../setup/buckets/small-s3.ts'
import { until } from '../../../setup/until.ts'
import { backEnd, listening } from '../../app/server/app.ts'

export const secret = 'a secret that is only for tests'
export const quick = { secret, delayMs: 20, takeoverMs: 1000 }
export const newFolder = async (): Promise<string> => join(await temporaryFolder(), 'data')

type Options = Partial<Omit<ServerOptions<unknown>, 'backup'>> & { readonly backup?: BackupOptions }

async function started(options: Options) {
  const app = await backEnd(options)
  const status = () => app.mesh.backup?.status()
  await until(() => status()?.state !== 'starting')
  return { ...app, status, sent: async () => backedUp(app.mesh.peer) }
}

export function inBucket() {
  const bucket = { serve: smallS3() }
  async function machine(options: Options = {}, fault?: RequestListener) {
    const way = { fault }
    const { url } = await listening(createServer((...call) => (way.fault ?? bucket.serve)(...call)))
    const credentials = { accessKeyId: 'id', secretAccessKey: 'key' }
    const backup = { ...quick, to: `${url}/files/app`, credentials, ...options.backup }
    const app = await started({ ...options, backup })
    const lose = (): Promise<void> => {
      way.fault = unreachable
      return app.mesh.stop().catch(() => undefined)
    }
    return { ...app, way, lose }
  }
  return { bucket, machine }
}

export const unreachable: RequestListener = request => void request.socket.destroy()

export async function inFolder() {
  const to = await temporaryFolder()
  return {
    to,
    environment: { DYNAMESH_BACKUP: to, DYNAMESH_BACKUP_SECRET: secret },
    machine: (options: Options = {}) =>
      started({ ...options, backup: { ...quick, to, ...options.backup } })
  }
}

export const refusing =
  (status: number, code: string): RequestListener =>
  (_, answer) =>
    void answer.writeHead(status).end(`<Error><Code>${code}</Code></Error>`)
