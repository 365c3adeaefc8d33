/**
 * A relay of either kind, with mailboxes, files and push. It keeps its address while it is emptied,
 * restarted or switched off, because this file holds the port and forwards to the relay.
 */
import { once } from 'node:events'
import { rmSync } from 'node:fs'
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'
import { join } from 'node:path'
import { startRelay } from '../../../src/entry/relay.ts'
import { newFolder } from '../../setup/folders.ts'
import type { PushService } from '../../setup/relay/push-service.ts'
import { workerdRelay } from '../../setup/workerd/workerd-relay.ts'

export const relayKinds = ['nodejs', 'workerd'] as const
export type RelayKind = (typeof relayKinds)[number]

interface Running {
  readonly url: string
  stop(): Promise<void>
}

const downloadRequest = /^GET \S+\/files\/[\w-]+\?from=/

export class Relay {
  failsDownloads = false
  readonly #kind: RelayKind
  readonly #service: PushService
  readonly #folder = newFolder('family')
  readonly #front = createServer({ noDelay: true }, socket => this.#forward(socket))
  readonly #sockets = new Set<Socket>()
  #running: Running | undefined

  constructor(kind: RelayKind, service: PushService) {
    this.#kind = kind
    this.#service = service
  }

  get url(): string {
    const { port } = this.#front.address() as AddressInfo
    return `http://127.0.0.1:${port}${this.#kind === 'workerd' ? '/relay' : ''}`
  }

  get isOn(): boolean {
    return this.#running !== undefined
  }

  /** A relay under Node.js has the clock of this process, and workerd is told `skippedMs`. */
  async switchOn(skippedMs: number): Promise<void> {
    if (!this.#front.listening) await once(this.#front.listen(0, '127.0.0.1'), 'listening')
    const push = { services: [this.#service.host], quietMs: 0 }
    if (this.#kind === 'nodejs') {
      const mailboxes = { storage: this.#folder, files: true, push }
      this.#running = await startRelay({ port: 0, host: '127.0.0.1', mailboxes })
      return
    }
    const relay = await workerdRelay(this.#folder, { files: true, push }, this.#service.certificate)
    this.#running = { url: relay.url, stop: relay.kill }
    await relay.probe(`skip/${skippedMs}`)
  }

  async switchOff(): Promise<void> {
    const running = this.#running
    this.#running = undefined
    for (const socket of this.#sockets) socket.destroy()
    await running?.stop()
  }

  /** Switches the relay off, and deletes all that it has stored. */
  async empty(): Promise<void> {
    await this.switchOff()
    rmSync(this.#folder, { recursive: true, force: true })
  }

  /** Switches the relay off, and deletes its mailboxes but not their files. */
  async emptyMailboxes(): Promise<void> {
    await this.switchOff()
    const mailboxes = this.#kind === 'nodejs' ? 'mailboxes' : 'objects/RELAY_MAILBOXES'
    rmSync(join(this.#folder, mailboxes), { recursive: true })
  }

  async close(): Promise<void> {
    await this.empty()
    this.#front.close()
  }

  #forward(near: Socket): void {
    if (this.#running === undefined) return void near.destroy()
    const port = Number(new URL(this.#running.url).port)
    const far = connect({ port, host: '127.0.0.1', noDelay: true })
    this.#sockets.add(near)
    near.on('data', (bytes: Buffer) => {
      if (this.failsDownloads && downloadRequest.test(bytes.toString('latin1'))) near.destroy()
    })
    near.on('error', () => undefined).pipe(far)
    far.on('error', () => near.destroy()).pipe(near)
    near.on('close', () => {
      this.#sockets.delete(near)
      far.destroy()
    })
  }
}
