/**
 * One random run of notes on a laptop, with three servers. Each story has a note of its own. A seed
 * chooses their order, what is typed, how the link fails, and which server crashes meanwhile.
 */
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import { deleteDoc } from '../../../src/entry/yjs.ts'
import { guardedCluster, type GuardedCluster } from '../authority.ts'
import { openNote, type OpenNote } from './open-doc.ts'

const tombstoneGraceMs = 60_000

/** Returns the problems that it has found. */
export async function runNotes(seed: number): Promise<readonly string[]> {
  const cluster = await guardedCluster(3, { seed, tombstoneGraceMs, partitions: 8 })
  const login = { write: true }
  const laptop = await cluster.client(() => ({
    grants: [{ prefix: 'notes', read: true, write: login.write }]
  }))
  return new NotesRun(cluster, laptop, login).play()
}

class NotesRun {
  readonly #cluster: GuardedCluster
  readonly #laptop: PeerId
  readonly #server: PeerId
  readonly #login: { write: boolean }
  readonly #problems: string[] = []
  #key: readonly [string, string] = ['notes', '']
  #letters = 0

  constructor(cluster: GuardedCluster, laptop: PeerId, login: { write: boolean }) {
    this.#cluster = cluster
    this.#laptop = laptop
    this.#server = cluster.peers[0] as PeerId
    this.#login = login
  }

  async play(): Promise<readonly string[]> {
    const cluster = this.#cluster
    const stories = Object.entries({
      'a crash in a tunnel': () => this.#crashInTunnel(),
      'an expired login': () => this.#expiredLogin(),
      'a stale copy': () => this.#staleCopy(),
      'a deleted key': () => this.#deletedKey(),
      // More than one item, so that the last one does not have all of the text.
      'a small open note is deleted': () => this.#editMeetsDelete(1000, false),
      'a small closed note is deleted': () => this.#editMeetsDelete(1000, true),
      'a large open note is deleted': () => this.#editMeetsDelete(140_000, false),
      'a large closed note is deleted': () => this.#editMeetsDelete(140_000, true),
      'a paragraph': () => this.#paragraph()
    })
    while (stories.length > 0)
      for (const [name, story] of stories.splice(cluster.random.below(stories.length), 1)) {
        this.#key = ['notes', name]
        const crashing = this.#pick(cluster.peers.slice(1, 3))
        const crashMs = cluster.random.below(5000)
        cluster.time.after(crashMs, () => cluster.crash(crashing))
        cluster.time.after(crashMs + this.#pick([100, 3000]), () => cluster.start(crashing))
        await story()
        await cluster.run(10_000)
      }
    return this.#problems
  }

  async #crashInTunnel(): Promise<void> {
    const note = await this.#begin()
    this.#cluster.network.isolate(this.#laptop, true)
    await this.#type(note)
    await this.#cluster.run(100)
    note.freeze()
    this.#cluster.crash(this.#laptop, 'lost')
    await this.#cluster.restart(this.#laptop)
    await this.#comeBack()
    await this.#expectStored(note.text())
  }

  async #expiredLogin(): Promise<void> {
    const cluster = this.#cluster
    const note = await this.#begin()
    const signIn = async (write: boolean): Promise<void> => {
      this.#login.write = write
      await cluster.ask(this.#laptop, peer => peer.renewTicket())
    }
    await signIn(false)
    await this.#type(note)
    await cluster.code(this.#laptop, note.synced.stop)
    await cluster.run(15_000)
    this.#check(note.peer.refused().snapshot().length > 0, 'the text is not listed as refused')
    await signIn(true)
    await this.#comeBack()
    await this.#expectStored(note.text())
  }

  async #staleCopy(): Promise<void> {
    const cluster = this.#cluster
    await cluster.ask(this.#laptop, (await this.#begin()).synced.stop)
    await this.#goOffline()
    const text = await this.#writeOnServer()
    const note = await openNote(cluster, this.#laptop, { key: this.#key })
    await cluster.run(3000)
    const shown = note.synced.caughtUp().then(note.text)
    await this.#comeBack()
    this.#check((await cluster.ask(this.#laptop, () => shown)) === text, 'caught up too early')
    await cluster.ask(this.#laptop, note.synced.stop)
  }

  async #deletedKey(): Promise<void> {
    const cluster = this.#cluster
    const note = await this.#begin()
    await cluster.ask(this.#server, async peer => {
      const expiresAt = Math.floor((await peer.get(this.#key)).siblings[0]?.wallTimeMs ?? 0) + 1
      await (this.#pick([true, false])
        ? peer.delete(this.#key, null, { force: true })
        : peer.update(this.#key, ([value]) => value, { expiresAt }))
    })
    await cluster.run(this.#pick([20_000, 3 * tombstoneGraceMs]))
    this.#check(note.synced.status.snapshot().isDeleted, 'an open note is not told')
    await cluster.ask(this.#laptop, note.synced.stop)
    await this.#expectStored('')
    await this.#expectStored(await this.#writeOnServer())
  }

  async #editMeetsDelete(length: number, isClosed: boolean): Promise<void> {
    const cluster = this.#cluster
    const note = await this.#begin('.'.repeat(length))
    await this.#goOffline()
    note.type(' An hour of work.')
    if (isClosed) await cluster.ask(this.#laptop, note.synced.stop)
    await cluster.ask(this.#server, peer => deleteDoc(peer, this.#key))
    await this.#comeBack()
    await cluster.ask(this.#laptop, note.synced.stop)
    if (length < 128 * 1024 || !isClosed) return this.#expectStored(note.text())
    const again = await this.#open(this.#laptop)
    await cluster.run(1000)
    const told = String(again.synced.status.snapshot().error?.details['text'])
    this.#check(told.includes('An hour of work.') || again.text() === note.text(), 'nobody is told')
    await cluster.ask(this.#laptop, again.synced.stop)
  }

  async #paragraph(): Promise<void> {
    const cluster = this.#cluster
    const note = await this.#begin()
    while (note.text().length < 100) await this.#type(note)
    await cluster.ask(this.#laptop, note.synced.stop)
    await this.#comeBack()
    await this.#expectStored(note.text())
    const keys = cluster.keys(this.#server).filter(key => key.includes('a paragraph')).length
    this.#check(keys > 0 && keys < note.text().length / 5, `it has cost ${keys} keys`)
  }

  /** A note on the laptop, all of which is on the servers. */
  async #begin(text = ''): Promise<OpenNote> {
    const note = await this.#open(this.#laptop)
    note.type(text)
    await this.#type(note)
    await this.#comeBack()
    return note
  }

  async #writeOnServer(): Promise<string> {
    const note = await this.#open(this.#server)
    await this.#type(note)
    await this.#cluster.run(15_000)
    await this.#cluster.ask(this.#server, note.synced.stop)
    return note.text()
  }

  /** Mostly at the end, with a few corrections elsewhere. */
  async #type(note: OpenNote): Promise<void> {
    const { random } = this.#cluster
    const text = note.doc.getText()
    for (let left = 5 + random.below(20); left > 0; left--) {
      if (text.length > 2 && random.below(8) === 0) text.delete(random.below(text.length), 1)
      const at = random.below(5) === 0 ? random.below(text.length + 1) : text.length
      text.insert(at, String.fromCharCode(0x1000 + this.#letters++))
      await this.#cluster.run(this.#pick([0, 1, 30, 200]))
    }
  }

  async #open(at: PeerId): Promise<OpenNote> {
    const note = await openNote(this.#cluster, at, { key: this.#key })
    await this.#cluster.ask(at, note.synced.caughtUp)
    return note
  }

  async #goOffline(): Promise<void> {
    this.#cluster.network.isolate(this.#laptop, this.#pick([true, false]))
    await this.#cluster.run(60_000)
  }

  async #comeBack(): Promise<void> {
    this.#cluster.network.reconnect(this.#laptop)
    await this.#cluster.run(40_000)
  }

  async #expectStored(text: string): Promise<void> {
    const note = await this.#open(this.#server)
    const stored = note.text()
    this.#check(stored === text, `another text is stored: ${stored.length} for ${text.length}`)
    await this.#cluster.ask(this.#server, note.synced.stop)
  }

  #check(holds: boolean, problem: string): void {
    if (!holds) this.#problems.push(`${this.#key[1]}: ${problem}`)
  }

  #pick<Choice>(choices: readonly Choice[]): Choice {
    return choices[this.#cluster.random.below(choices.length)] as Choice
  }
}
