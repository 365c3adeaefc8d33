/** A cluster with a secret that strangers attack, and everything that is watched meanwhile. */
import { fork, type ChildProcess } from 'node:child_process'
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { pageServer, type PageServer } from '../../../src/cli/dev/demo/page-server.ts'
import { createPeer, createSecret, type Peer } from '../../../src/entry/nodejs.ts'
import { prefixes } from '../../../src/dynamo/protocol/machine/storage-layout.ts'
import { endWithThisProcess } from '../../setup/processes/own-children.ts'
import { PatientClients, type ClientFigures } from '../scale/patient-clients.ts'
import { ProcessRing } from '../scale/process-ring.ts'
import { percentile } from '../scale/throughput.ts'
import { footprint, growth, mebibyte, residentBytes, told, type Footprint } from './growth.ts'
import { Newcomers } from './newcomers.ts'
import { openTrap, type Trap } from './trap.ts'
import { strangerMark, type Deeds, type Orders } from './world.ts'

export interface SiegeSettings {
  readonly folder: string
  readonly seed: string
  readonly minutes: number
  readonly width: number
  readonly only: readonly string[]
}

const cluster = 'besieged'
const peersCount = 3
const calmMs = 15_000
/**
 * Time after the attack for pending work to finish and for state held for strangers to be released.
 */
const restMs = 40_000
const lookEveryMs = 2000
/** The thread limit for this process, in which one member listens for WebRTC. */
const threadsMax = 100
/** Nine of ten newcomers can read after this time. */
const usualJoinMsMax = 10_000
/** All memory of a peer's process, at any moment. */
const peakBytesMax = 768 * mebibyte
const attacker = fileURLToPath(new URL('attacker.ts', import.meta.url))

export class Siege {
  readonly problems: string[] = []
  readonly #settings: SiegeSettings
  readonly #ring: ProcessRing
  readonly #zone = `zone-${createSecret().slice(0, 11)}`
  readonly #honest = `honest-${createSecret().slice(0, 11)}`
  readonly #oldSecret = createSecret()
  readonly #secret = createSecret()
  #secrets: readonly string[] = [this.#oldSecret]
  #exMember = ''
  #peakBytes = 0
  #webRtcPort = 0
  readonly #guests = new Set<string>()
  #records: readonly string[] = []
  #deeds: Deeds = { attacks: {}, finds: [] }

  constructor(settings: SiegeSettings) {
    this.#settings = settings
    this.#ring = new ProcessRing(settings.folder, cluster, {
      flags: ['--zone', this.#zone],
      secrets: () => this.#secrets
    })
  }

  async run(): Promise<void> {
    const [trap, page] = [await openTrap(), await this.#openPage()]
    let webRtc: Peer | undefined
    try {
      await this.#found()
      await this.#changeSecret()
      webRtc = await this.#openWebRtc()
      this.#webRtcPort = Number(/udp\/(\d+)/.exec(webRtc.status().addresses[0] ?? '')?.[1])
      const clients = new PatientClients(this.#honest, this.#ring.peers, { count: 4, thinkMs: 50 })
      await sleep(calmMs)
      const calm = clients.take()
      tell('without attack', calm)
      const before = await this.#footprints()
      const busy = await this.#underAttack(clients, trap, page)
      await sleep(restMs)
      const rest = clients.take()
      tell('after the attack', rest)
      this.#compare(before, await this.#footprints())
      this.#judge([calm, rest], busy)
      await clients.stop()
      this.problems.push(...(await clients.lost()))
      await this.#afterwards(trap)
    } finally {
      trap.close()
      await page.close()
      await webRtc?.stop()
      await this.#ring.end()
    }
  }

  /** Three peers, and a fourth that is a member until the secret changes. */
  async #found(): Promise<void> {
    await this.#ring.grow(peersCount)
    await this.#ring.untilWhole()
    const storage = join(this.#settings.folder, 'ex-member')
    const listen = ['/ip4/127.0.0.1/tcp/0']
    const guest = await createPeer({
      cluster,
      secret: this.#oldSecret,
      storage,
      listen,
      join: await this.#addresses()
    })
    this.#exMember = guest.peerId
    while (guest.status().state !== 'up') await sleep(100)
    await guest.stop()
  }

  /**
   * Rotates the secret as documented: restart all peers with both secrets, evict the unwanted
   * member, and restart all with the new secret.
   */
  async #changeSecret(): Promise<void> {
    await this.#restartWith([this.#secret, this.#oldSecret])
    await this.#ring.peers[0]?.evict(this.#exMember)
    await this.#restartWith([this.#secret])
    await this.#ring.untilWhole()
  }

  async #restartWith(secrets: readonly string[]): Promise<void> {
    this.#secrets = secrets
    for (const peer of this.#ring.peers) {
      await peer.stop()
      const members = (await peer.rows()).filter(({ key }) => key[0] === prefixes.member[0])
      this.#records = members.map(({ value }) => Buffer.from(value).toString('base64'))
      await this.#ring.start(peer)
      await this.#ring.untilUp(peer)
    }
  }

  async #underAttack(
    clients: PatientClients,
    trap: Trap,
    page: PageServer
  ): Promise<ClientFigures> {
    const { minutes } = this.#settings
    const [key, join] = [`${this.#honest}-0`, await this.#addresses()]
    const newcomers = new Newcomers({ cluster, secret: this.#secret, join, key })
    const child = await this.#sendStrangers(trap, page)
    const endsAt = performance.now() + minutes * 60_000
    const all: ClientFigures[] = []
    for (let minute = 1; performance.now() < endsAt && child.exitCode === null;) {
      await sleep(Math.min(lookEveryMs, endsAt - performance.now()))
      await this.#look(newcomers)
      if (performance.now() < endsAt - (minutes - minute) * 60_000) continue
      all.push(clients.take())
      tell(`after ${minute++} min`, all.at(-1) as ClientFigures)
    }
    if (child.exitCode !== null) this.problems.push('the strangers ended early')
    child.kill('SIGKILL')
    await newcomers.stop()
    all.push(clients.take())
    const times = newcomers.times
    console.log(
      `${times.length} newcomers read after ${percentile(times, 0.5).toFixed(0)} ms (p50), ${Math.max(...times).toFixed(0)} ms (worst)`
    )
    if (percentile(times, 0.9) > usualJoinMsMax)
      this.#problem(`newcomers take ${percentile(times, 0.9).toFixed(0)} ms (p90)`)
    this.problems.push(...newcomers.problems, ...this.#deeds.finds)
    return {
      calls: all.reduce((sum, { calls }) => sum + calls, 0),
      triedAgain: all.reduce((sum, { triedAgain }) => sum + triedAgain, 0),
      failed: all.flatMap(({ failed }) => failed),
      times: all.flatMap(({ times }) => times)
    }
  }

  async #sendStrangers(trap: Trap, page: PageServer): Promise<ChildProcess> {
    const { seed, width, only, folder } = this.#settings
    const orders: Orders = {
      seed,
      cluster,
      width,
      only,
      targets: await Promise.all(
        this.#ring.peers.map(async peer => {
          const ports = (await peer.status()).addresses.map(address =>
            /tcp\/(\d+)(\/ws)?/.exec(address)
          )
          const port = (isWebSocket: boolean): number =>
            Number(ports.find(found => (found?.[2] !== undefined) === isWebSocket)?.[1])
          return { peerId: peer.peerId, tcpPort: port(false), webSocketPort: port(true) }
        })
      ),
      records: this.#records,
      oldSecret: this.#oldSecret,
      exMember: join(folder, 'ex-member'),
      trapPort: trap.port,
      canaries: [`${this.#honest}-0`, this.#zone, this.#secret, this.#oldSecret],
      pagePort: page.port,
      webRtcPort: this.#webRtcPort
    }
    const child = fork(attacker, { env: { ...process.env, ORDERS: JSON.stringify(orders) } })
    endWithThisProcess(child)
    child.on('message', deeds => (this.#deeds = deeds as Deeds))
    return child
  }

  /** Checks that every member was invited. */
  async #look(newcomers: Newcomers): Promise<void> {
    const invited = new Set([
      ...this.#ring.peers.map(({ peerId }) => peerId),
      ...this.#guests,
      ...newcomers.ids
    ])
    for (const peer of this.#ring.peers) {
      for (const { peerId, status } of await peer.members())
        if (!invited.has(peerId) && status !== 'evicted')
          this.#problem(`${peer.name} lists a stranger: ${peerId} is ${status}`)
      this.#peakBytes = Math.max(this.#peakBytes, await residentBytes(peer))
    }
    const threads = (await readdir('/proc/self/task')).length
    if (threads > threadsMax)
      this.#problem(`requests over WebRTC made more than ${threadsMax} threads`)
  }

  /**
   * The machine may have other load, so the baseline is the slower of the periods before and after
   * the attack.
   */
  #judge(calm: readonly ClientFigures[], busy: ClientFigures): void {
    for (const failed of busy.failed) this.#problem(`an honest call failed: ${failed}`)
    for (const [share, addedMs] of [
      [0.5, 100],
      [0.99, 1000]
    ] as const) {
      const [usual, now] = [
        Math.max(...calm.map(({ times }) => percentile(times, share))),
        percentile(busy.times, share)
      ]
      if (now > usual * 5 + addedMs)
        this.#problem(
          `honest calls take ${now.toFixed(0)} ms instead of ${usual.toFixed(0)} (p${share * 100})`
        )
    }
    console.log(`at most ${(this.#peakBytes / mebibyte).toFixed(0)} MiB resident`)
    if (this.#peakBytes > peakBytesMax)
      this.#problem(`a peer took ${(this.#peakBytes / mebibyte).toFixed(0)} MiB`)
    for (const [name, [made, failed]] of Object.entries(this.#deeds.attacks).toSorted())
      console.log(`  ${made} x ${name}${failed > 0 ? `, ${failed} cut off` : ''}`)
  }

  #compare(before: readonly Footprint[], after: readonly Footprint[]): void {
    for (const [index, peer] of this.#ring.peers.entries()) {
      const [was, is] = [before[index] as Footprint, after[index] as Footprint]
      console.log(`${peer.name}: ${told(was)}\n     then ${told(is)}`)
      for (const each of growth(was, is, this.#settings.minutes))
        this.#problem(`${peer.name} grows: ${each}`)
      for (const complaint of peer.complaints) this.#problem(`${peer.name} ${complaint}`)
    }
  }

  /**
   * No stranger's byte is on a disk, no peer dialled a stranger's address, and no secret is in a
   * log.
   */
  async #afterwards(trap: Trap): Promise<void> {
    if (trap.caught.length > 0)
      this.#problem(`an address that only strangers name was dialled ${trap.caught.length} times`)
    for (const peer of this.#ring.peers) {
      await peer.stop()
      const strange = (await peer.rows()).filter(({ key, value }) =>
        [key, value].some(bytes => Buffer.from(bytes).includes(strangerMark))
      )
      if (strange.length > 0)
        this.#problem(`${peer.name} stores ${strange.length} rows of strangers`)
      const log = await readFile(this.#log(peer.name), 'utf8')
      if ([this.#secret, this.#oldSecret].some(secret => log.includes(secret)))
        this.#problem(`the log of ${peer.name} has a secret`)
    }
  }

  #footprints(): Promise<readonly Footprint[]> {
    return Promise.all(this.#ring.peers.map(peer => footprint(peer, this.#log(peer.name))))
  }

  #log(name: string): string {
    return join(this.#settings.folder, `${name}.log`)
  }

  async #addresses(): Promise<readonly string[]> {
    return (await Promise.all(this.#ring.peers.map(peer => peer.status()))).flatMap(
      ({ addresses }) => addresses
    )
  }

  /** A member in this process: the command line does not listen for WebRTC. */
  async #openWebRtc(): Promise<Peer> {
    const [listen, join] = [['/ip4/127.0.0.1/udp/0/webrtc-direct'], await this.#addresses()]
    const peer = await createPeer({
      cluster,
      secret: this.#secret,
      storage: 'memory',
      weight: 0,
      durable: false,
      listen,
      join
    })
    this.#guests.add(peer.peerId)
    return peer
  }

  #openPage(): Promise<PageServer> {
    return pageServer(this.#settings.folder, 0, {
      config: () => ({
        cluster,
        secret: this.#secret,
        join: [],
        peers: []
      })
    })
  }

  #problem(what: string): void {
    if (!this.problems.includes(what)) this.problems.push(what)
  }
}

function tell(when: string, { calls, triedAgain, failed, times }: ClientFigures): void {
  const speed = `p50 ${percentile(times, 0.5).toFixed(0)} ms, p99 ${percentile(times, 0.99).toFixed(0)} ms`
  console.log(
    `${when}: ${calls} honest calls, ${triedAgain} tried again, ${failed.length} failed; ${speed}`
  )
}
