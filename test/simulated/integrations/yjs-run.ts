/**
 * One random run of a shared text. Three devices and a server edit it, compact it, crash, reload,
 * lose their grant, and stay away until tombstones have been reaped. Each inserted letter is
 * unique, so the checks can name the edit that is missing.
 */
import { applyUpdate, Doc } from 'yjs'
import { parsedName } from '../../../src/integrations/yjs/log-items.ts'
import { concatBytes } from '../../../src/dynamo/core/bytes/bytes.ts'
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import { mergeRecords } from '../../../src/dynamo/core/versions/record.ts'
import { guardedCluster, idOf, type GuardedCluster } from '../authority.ts'
import { openNote, storedText, type OpenNote } from './open-doc.ts'
import { singlesOf } from '../../setup/dynamo/singles.ts'

const log = 'note:@yjs/'
const steps = 150
const tombstoneGraceMs = 120_000
/** So small that a short run has many compactions, and many records in parts. */
const sizes = { recordsPerCompaction: 5, partBytesMax: 200, savesPerItem: 2 }

interface Edit {
  readonly letter: string
  readonly isDelete: boolean
}

interface User {
  peer: PeerId
  note: OpenNote
  mayWrite: boolean
  isOnline: boolean
  /** Edits that are only in the `Doc`. */
  unsaved: Edit[]
  /** Edits whose save has resolved. They may be only on the device. */
  saved: Edit[]
}

export interface Outcome {
  readonly problems: readonly string[]
  /** The highest generation of a snapshot. */
  readonly generation: number
}

export async function runSharedText(seed: number): Promise<Outcome> {
  const run = new TextRun(await guardedCluster(3, { seed, tombstoneGraceMs, partitions: 8 }))
  return run.play()
}

class TextRun {
  readonly #cluster: GuardedCluster
  readonly #servers: readonly PeerId[]
  readonly #users: User[] = []
  readonly #problems: string[] = []
  /** The letters that somebody has deleted, whether or not that was stored. */
  readonly #erased = new Set<string>()
  /** Edits of which a sync state has said 'on the server'. */
  readonly #onServer: Edit[] = []
  #letters = 0
  #generation = 0
  #isCalm = true

  constructor(cluster: GuardedCluster) {
    this.#cluster = cluster
    this.#servers = cluster.peers
  }

  async play(): Promise<Outcome> {
    const cluster = this.#cluster
    for (let index = 0; index < 4; index++)
      this.#users.push(await this.#newUser(index === 0 ? this.#servers[0] : undefined))
    for (let step = 0; step < steps && this.#problems.length === 0; step++) {
      await this.#step(this.#pick(this.#users))
      await cluster.run(this.#pick([1, 3, 10, 30, 100, 300, 1000]))
      this.#notePromises()
      this.#check(`the servers' disks after step ${step}`, this.#textOnDisks(), this.#onServer)
    }
    await this.#end()
    return { problems: this.#problems, generation: this.#generation }
  }

  async #step(user: User): Promise<void> {
    const chance = this.#cluster.random.below(100)
    if (chance < 68) this.#edit(user)
    else if (chance < 74) await this.#lookAfresh()
    else if (chance < 77) await this.#crashServer()
    else if (user.peer === this.#servers[0]) this.#edit(user)
    else if (chance < 85) this.#connect(user, !user.isOnline || this.#pick([true, false]))
    else if (chance < 90) await this.#reload(user)
    else if (chance < 93) await this.#loseDuringCompaction(user)
    else if (chance < 96) await this.#refuse(user)
    else if (chance < 97) await this.#cluster.run(2 * tombstoneGraceMs)
    else await this.#reopen(user)
  }

  #edit(user: User): void {
    const { random } = this.#cluster
    const { note } = user
    const text = note.doc.getText()
    if (text.length > 3 && random.below(4) === 0) {
      const at = random.below(text.length)
      const letter = note.text().charAt(at)
      this.#erased.add(letter)
      user.unsaved.push({ letter, isDelete: true })
      text.delete(at, 1)
    } else {
      const letters = Array.from({ length: random.below(15) === 0 ? 80 : 1 }, () =>
        String.fromCharCode(0x1000 + this.#letters++)
      )
      user.unsaved.push(...letters.map(letter => ({ letter, isDelete: false })))
      text.insert(random.below(text.length + 1), letters.join(''))
    }
    const edits = [...user.unsaved]
    const promise = (): void => {
      if (user.note !== note) return
      user.saved.push(...edits.filter(edit => user.unsaved.includes(edit)))
      user.unsaved = user.unsaved.filter(edit => !edits.includes(edit))
    }
    note.synced.saved().then(promise, () => undefined)
  }

  /**
   * A new device shows everything that was on the servers when it opened the document, whatever is
   * being compacted.
   */
  async #lookAfresh(): Promise<void> {
    const cluster = this.#cluster
    if (!this.#isCalm) return
    const promised = [...this.#onServer]
    const peer = await this.#addDevice(() => false)
    // A compaction that begins now overlaps with the first download.
    for (const user of this.#users) for (let count = 0; count < 2; count++) this.#edit(user)
    await cluster.runUntil(this.#nextSnapshot(), 5000)
    const note = await openNote(cluster, peer)
    this.#check(
      'a new device',
      await cluster.ask(peer, () => note.synced.loaded.then(note.text)),
      promised
    )
    note.freeze()
    cluster.crash(peer)
  }

  /**
   * A server that was away lags for a while, and a feed reads one owner. So a first download proves
   * nothing until then.
   */
  async #crashServer(): Promise<void> {
    if (!this.#isCalm) return
    const server = this.#pick(this.#servers.slice(1))
    this.#isCalm = false
    this.#cluster.crash(server)
    this.#cluster.time.after(this.#pick([100, 5000]), () => this.#cluster.start(server))
    this.#cluster.time.after(30_000, () => (this.#isCalm = true))
  }

  #connect(user: User, isOnline: boolean): void {
    const cluster = this.#cluster
    user.isOnline = isOnline
    cluster.heal()
    cluster.partition(
      this.#servers,
      this.#users.filter(each => !each.isOnline).map(({ peer }) => peer)
    )
  }

  async #reload(user: User): Promise<void> {
    user.note.freeze()
    await this.#cluster.restart(user.peer)
    user.unsaved = []
    user.note = await openNote(this.#cluster, user.peer, sizes)
  }

  async #reopen(user: User): Promise<void> {
    const outcome = await this.#cluster.code(user.peer, user.note.synced.stop)
    if (outcome === 'ok') user.saved.push(...user.unsaved)
    user.unsaved = []
    user.note = await openNote(this.#cluster, user.peer, sizes)
  }

  /**
   * The device never returns, and what was only on it is gone. It goes a moment after it has begun
   * to send a snapshot.
   */
  async #loseDuringCompaction(user: User): Promise<void> {
    const cluster = this.#cluster
    const isCompacting = this.#nextSnapshot(user.peer)
    for (let count = 0; count < 8 && !isCompacting(); count++) {
      this.#edit(user)
      await cluster.runUntil(isCompacting, 400)
    }
    await cluster.run(cluster.random.below(30))
    this.#notePromises()
    user.note.freeze()
    cluster.crash(user.peer)
    this.#users[this.#users.indexOf(user)] = await this.#newUser(undefined)
  }

  /**
   * Offline edits are refused. The application discards them or not, the grant comes back, and the
   * user goes on typing.
   */
  async #refuse(user: User): Promise<void> {
    const cluster = this.#cluster
    const grant = async (mayWrite: boolean): Promise<void> => {
      user.mayWrite = mayWrite
      await cluster.ask(user.peer, peer => peer.renewTicket())
    }
    this.#connect(user, false)
    await cluster.run(5000)
    this.#edit(user)
    await cluster.run(5000)
    await grant(false)
    this.#connect(user, true)
    await cluster.run(10_000)
    if (this.#pick([true, false])) {
      await cluster.ask(user.peer, peer =>
        Promise.all(
          peer
            .refused()
            .snapshot()
            .map(write => write.discard())
        )
      )
      // The user has given up what is not in the `Doc` any more. The rest is promised again by the
      // next save.
      const shown = user.note.text()
      user.unsaved.push(
        ...user.saved
          .splice(0)
          .filter(({ letter, isDelete }) => !isDelete && shown.includes(letter))
      )
    }
    await grant(true)
    this.#edit(user)
  }

  async #end(): Promise<void> {
    const cluster = this.#cluster
    for (const user of this.#users) this.#connect(user, true)
    await cluster.run(90_000)
    const text = await storedText(cluster, await this.#addDevice(() => false))
    this.#check('the end', text, [
      ...this.#onServer,
      ...this.#users.flatMap(({ saved, unsaved }) => [...saved, ...unsaved])
    ])
    this.#check("the servers' disks at the end", this.#textOnDisks(), this.#onServer)
    for (const [index, { note }] of this.#users.entries()) {
      if (note.text() !== text)
        this.#problems.push(`user ${index} ends with another text than a new device`)
      const strange = note.errors.filter(
        ({ class: kind }) => kind === 'CorruptionError' || kind === 'InternalError'
      )
      this.#problems.push(...strange.map(({ message }) => `user ${index} was told: ${message}`))
    }
  }

  #notePromises(): void {
    for (const user of this.#users)
      if (user.note.synced.status.snapshot().sync === 'on the server')
        this.#onServer.push(...user.saved.splice(0), ...user.unsaved.splice(0))
  }

  #check(where: string, text: string, edits: readonly Edit[]): void {
    const isLost = ({ letter, isDelete }: Edit): boolean =>
      isDelete ? text.includes(letter) : !text.includes(letter) && !this.#erased.has(letter)
    const lost = edits.filter(isLost).length
    if (lost > 0)
      this.#problems.push(`${where}: ${lost} of ${edits.length} promised edits are missing`)
  }

  /**
   * The text in the merge of what the servers have stored. It does not use the code that reads a
   * log.
   */
  #textOnDisks(): string {
    const cluster = this.#cluster
    const records = new Map<string, Uint8Array[][]>()
    for (const key of new Set(
      this.#servers.flatMap(server => cluster.keys(server)).filter(each => each.startsWith(log))
    )) {
      const { siblings } = this.#servers
        .flatMap(server => cluster.copy(server, key) ?? [])
        .reduce((a, b) => mergeRecords(a, b))
      const {
        record = key,
        part = 0,
        parts = 1,
        generation = 0
      } = parsedName(key.slice(log.length)) ?? {}
      const values = records.get(record) ?? Array.from({ length: parts }, () => [])
      values[part] = siblings.flatMap(({ value }) => value ?? [])
      records.set(record, values)
      this.#generation = Math.max(this.#generation, generation)
    }
    const doc = new Doc()
    for (const parts of records.values()) {
      if (parts.some(({ length }) => length === 0)) continue
      const updates =
        parts.length === 1
          ? parts.flat()
          : [concatBytes(...parts.flatMap(values => values.slice(0, 1)))]
      for (const update of updates) applyUpdate(doc, update)
    }
    return doc.getText().toJSON()
  }

  /** Returns a condition that holds once a part of a snapshot has been sent. */
  #nextSnapshot(by?: PeerId): () => boolean {
    let isSent = false
    this.#cluster.observer = {
      sent: (from, _to, message) => {
        isSent ||=
          from === (by ?? from) &&
          singlesOf(message).some(
            put => put.type === 'forward-put' && /@yjs[1-9]/.test(new TextDecoder().decode(put.key))
          )
      }
    }
    return () => isSent
  }

  async #newUser(server: PeerId | undefined): Promise<User> {
    const standing = { mayWrite: true, isOnline: true, unsaved: [], saved: [] }
    const peer = server ?? (await this.#addDevice(() => standing.mayWrite))
    return Object.assign(standing, { peer, note: await openNote(this.#cluster, peer, sizes) })
  }

  async #addDevice(mayWrite: () => boolean): Promise<PeerId> {
    const cluster = this.#cluster
    const terms = () => ({ grants: [{ prefix: 'note', read: true, write: mayWrite() }] })
    const peer = cluster.admit(terms, { durable: false }, idOf(`${cluster.peers.length}`))
    await cluster.run(2000)
    return peer
  }

  #pick<Choice>(choices: readonly Choice[]): Choice {
    return choices[this.#cluster.random.below(choices.length)] as Choice
  }
}
