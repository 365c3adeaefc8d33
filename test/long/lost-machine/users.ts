/** What users do all day, and a ledger of all that they were told is done. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import { inspect } from 'node:util'
import type { FileReference } from '../../../src/entry/nodejs-files.ts'
import { stateOfDevice } from '../../../src/app/session/all-work.ts'
import { isStoreError } from '../../../src/dynamo/core/errors.ts'
import type { BuiltStarter } from '../../setup/app/built-starter.ts'
import { poll } from '../../setup/poll.ts'
import { enter, openDevice, patiently, type Device } from './device.ts'

/** Each user founds one team, and the ledger has what that must hold. */
interface User {
  readonly name: string
  readonly device: Device
  readonly team: string
  readonly members: Set<string>
  readonly edits: Map<string, number>
  readonly invoices: Map<string, string>
  readonly photos: Map<FileReference, Buffer>
}

/** Such a call has done nothing. */
const isBusy = (error: unknown): boolean => isStoreError(error) && error.code === 'ERR_OVERLOADED'

export class Users {
  readonly done = {
    edits: 0,
    deletes: 0,
    uploads: 0,
    numbers: 0,
    'accounts and teams': 0,
    invitations: 0,
    removals: 0,
    'listed edits of removed members': 0
  }
  readonly #starter: BuiltStarter
  readonly #all: User[] = []
  readonly #loops: Promise<void>[] = []
  #isOver = false
  #names = 0

  constructor(starter: BuiltStarter) {
    this.#starter = starter
  }

  async begin(): Promise<void> {
    const hosts = [await this.#signUp(), await this.#signUp(), await this.#signUp()]
    for (const host of hosts) {
      // A busy machine would never work off a backlog, so a user gets only so far ahead.
      this.#repeat(
        800,
        round => this.#editOrDelete(host, round),
        () => 6 * (host.invoices.size + 1)
      )
      this.#repeat(2000, round => this.#takeNumber(host, `invoice-${round}`))
      this.#repeat(
        10_000,
        round => this.#upload(host, `photo-${round}`),
        () => host.invoices.size / 2 + 1
      )
    }
    this.#repeat(3000, round =>
      this.#haveGuest(hosts[round % hosts.length] as User, round % 2 === 0)
    )
  }

  /** No device is left, so the audit sees only what the server has. */
  async end(): Promise<void> {
    this.#isOver = true
    await Promise.all(this.#loops)
    for (const { name, device } of this.#all) {
      const state = stateOfDevice(device.peer)
      const unsubscribe = state.subscribe(() => {})
      await poll(`the work of ${name}`, () => /on the server|refused/.test(state.snapshot()))
      if (state.snapshot() === 'refused') await this.#takeBack(name, device)
      unsubscribe()
      await device.close()
    }
  }

  async audit(): Promise<void> {
    const numbers = this.#all.flatMap(({ invoices }) => [...invoices.values()])
    assert.deepEqual(numbers, [...new Set(numbers)], 'a number was given twice')
    for (const { name, team, device: first, ...ledger } of this.#all) {
      const device = await openDevice(
        this.#starter,
        await enter(this.#starter.url, 'sign-in', name)
      )
      assert.equal(device.user, first.user)
      const members = (await device.team(team)).members()
      const unsubscribe = members.subscribe(() => {})
      await poll('the members', () => members.snapshot().isKnown)
      const [tasks, takers] = [
        await device.tasks(team).entries(),
        await device.takers(team).entries()
      ]
      const photos = new Map<FileReference, Buffer>()
      for (const photo of ledger.photos.keys())
        photos.set(photo, Buffer.from(await (await device.files.get(photo)).arrayBuffer()))
      assert.deepEqual(
        {
          members: new Set(members.snapshot().members.map(({ user }) => user)),
          edits: new Map(tasks.entries.map(({ id, value }) => [id, value.edits])),
          invoices: new Map(takers.entries.map(({ id, value }) => [id, value])),
          photos
        },
        ledger
      )
      const joined = this.#all
        .filter(other => other.members.has(device.user))
        .map(other => other.team)
      const shown = device.shown.snapshot().teams.map(({ id }) => id)
      assert.deepEqual(new Set(shown), new Set([device.user, ...joined]))
      unsubscribe()
      await device.close()
    }
  }

  /**
   * A guest's edit of the last second is lost, and she is removed before her device sends it again.
   * The device must list that edit, and the audit shows that the server really lacks it.
   */
  async #takeBack(name: string, { peer, user }: Device): Promise<void> {
    const host = this.#all.find(({ edits }) => edits.has(`of-${name}`))
    const listed = await peer.outbox()
    assert.ok(host?.members.has(user) === false && listed.length === 1, inspect({ name, listed }))
    host.edits.delete(`of-${name}`)
    this.done['listed edits of removed members']++
  }

  #repeat(
    pauseMsMax: number,
    work: (round: number) => Promise<void>,
    roundsMax = () => Infinity
  ): void {
    const loop = async (): Promise<void> => {
      for (let round = 0; !this.#isOver; await pause(Math.random() * pauseMsMax))
        if (round < roundsMax()) await work(round++)
    }
    this.#loops.push(loop())
  }

  /** A sign-up without an answer may have made its account, so each attempt has a new name. */
  async #signUp(): Promise<User> {
    let name = ''
    const cookie = await patiently(() =>
      enter(this.#starter.url, 'sign-up', (name = `user${this.#names++}`))
    )
    const device = await openDevice(this.#starter, cookie)
    const team = await patiently(() => device.teams.found(`The firm of ${name}`))
    const user: User = {
      name,
      device,
      team,
      members: new Set([device.user]),
      edits: new Map(),
      invoices: new Map(),
      photos: new Map()
    }
    this.#all.push(user)
    this.done['accounts and teams']++
    await this.#edit(device, user, 'first')
    return user
  }

  async #edit(
    device: Device,
    { team, edits }: User,
    id: string,
    photo: FileReference | null = null
  ): Promise<void> {
    const tasks = device.tasks(team)
    if (edits.has(id))
      await patiently(
        () => tasks.update(id, old => old && { ...old, edits: old.edits + 1 }),
        isBusy
      )
    else await patiently(() => tasks.put(id, { title: id, done: false, photo, edits: 1 }), isBusy)
    edits.set(id, (edits.get(id) ?? 0) + 1)
    this.done.edits++
  }

  /** A task is left alone after four rounds, so no later edit makes up for one that was lost. */
  async #editOrDelete(host: User, round: number): Promise<void> {
    const id = `task-${Math.floor(round / 4)}`
    if (round % 12 !== 11) return this.#edit(host.device, host, id)
    await patiently(() => host.device.tasks(host.team).delete(id), isBusy)
    host.edits.delete(id)
    this.done.deletes++
  }

  async #takeNumber({ device, team, invoices }: User, id: string): Promise<void> {
    const { refusal } = await device.actions.answer(
      await patiently(() => device.actions.send('invoice', { team, id }), isBusy)
    )
    assert.equal(refusal, undefined)
    const number = await patiently(
      async () => (await device.takers(team).get(id)).value ?? assert.fail(`${id} has no number`)
    )
    assert.match(number, /^\d+;$/)
    invoices.set(id, number)
    this.done.numbers++
  }

  async #upload(host: User, id: string): Promise<void> {
    const bytes = randomBytes(30_000)
    const photo = await host.device.files.add(host.device.tasks(host.team).list, new Blob([bytes]))
    host.photos.set(photo, bytes)
    await this.#edit(host.device, host, id, photo)
    this.done.uploads++
  }

  async #haveGuest(host: User, isRemoved: boolean): Promise<void> {
    const [{ name, device }, team] = [await this.#signUp(), await host.device.team(host.team)]
    const { code } = await patiently(() => team.invite('member'))
    await patiently(() => device.teams.join(code))
    host.members.add(device.user)
    this.done.invitations++
    await device.team(host.team)
    await this.#edit(device, host, `of-${name}`)
    if (!isRemoved) return
    // A removed member's unsent edit is rightly refused, so the host waits until she sees it.
    await patiently(async () =>
      assert.ok((await host.device.tasks(host.team).get(`of-${name}`)).value)
    )
    await patiently(() => team.remove(device.user))
    host.members.delete(device.user)
    this.done.removals++
  }
}
