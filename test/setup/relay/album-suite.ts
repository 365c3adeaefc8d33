/** The tests that each host of the albums must pass: Node.js, and a Worker in workerd. */
import { describe, expect, test } from 'vitest'
import type { FileLimits, RelayOptions } from '../../../src/entry/relay.ts'
import { digestOfNames, partAction, partBytesMax } from '../../../src/relay-formats/album.ts'
import { AlbumMember, newPhoto, type Photo } from './album-member.ts'
import { until } from '../until.ts'

export interface AlbumHostOptions extends Pick<RelayOptions, 'origins' | 'limits'> {
  /** False turns files off. */
  readonly files?: Partial<FileLimits> | false
  /** True admits only the actions that a request's cookie names. */
  readonly admitsByCookie?: boolean
}

export interface AlbumRelay {
  readonly url: string
  /** Ends the relay, and starts another on its storage. The members follow. */
  restart(options?: AlbumHostOptions): Promise<void>
  /** Moves the date, and begins the maintenance of these members' mailboxes and albums. */
  passDays(days: number, ...members: readonly AlbumMember[]): Promise<void>
  storedBytes(): Promise<number | undefined>
  log(): string
}

/** Starts a relay with files, which ends with its test. */
export type StartAlbumHost = (options?: AlbumHostOptions) => Promise<AlbumRelay>

const [kiB, miB] = [2 ** 10, 2 ** 20]
const stored = { status: 200, isStored: true }
const accepted = { status: 200, missing: [] }
const namesOf = (...photos: readonly Photo[]): string[] => photos.map(({ name }) => name).sort()

/** Her URL follows the relay's restarts. */
function memberAt(relay: AlbumRelay, address?: string): AlbumMember {
  const member = new AlbumMember(relay.url, address)
  return Object.defineProperty(member, 'relayUrl', { get: () => relay.url })
}

async function albumWith(relay: AlbumRelay, ...photos: readonly Photo[]): Promise<AlbumMember> {
  const member = await memberAt(relay).join()
  for (const photo of photos) expect(await member.upload(photo)).toMatchObject(stored)
  return member
}

export function albumRules(start: StartAlbumHost): void {
  describe('an upload', () => {
    test('of any size is read back from any byte, whatever the size of its parts', async () => {
      const ada = await albumWith(await start())
      const plans = [
        [0, 1],
        [40, 1],
        [miB, miB],
        [2 * miB + 5, 700_001]
      ] as const
      const photos = plans.map(([size]) => newPhoto(size))
      for (const [index, photo] of photos.entries()) {
        const { length } = photo.bytes
        expect(await ada.reads(photo)).toBe(false)
        expect(await ada.upload(photo, plans[index]?.[1])).toEqual({ ...stored, offset: length })
        for (const from of [0, length >> 1, length]) expect(await ada.reads(photo, from)).toBe(true)
      }
      expect(await ada.stored()).toEqual(namesOf(...photos))
      expect(await ada.state()).toMatchObject({ digest: digestOfNames(namesOf(...photos)) })
    })

    test('goes on after days and a restart, and is dropped after a week of silence', async () => {
      const relay = await start()
      const ada = await albumWith(relay)
      const [photo, abandoned] = [newPhoto(miB + 90 * kiB), newPhoto(miB)]
      await ada.part(abandoned, 0, kiB)
      await ada.part(photo, 0, miB - kiB)
      await relay.passDays(6, ada)
      await ada.part(photo, miB - kiB, 17 * kiB)
      await relay.passDays(6, ada)
      await relay.restart()
      const progress = { status: 200, isStored: false, offset: miB + 16 * kiB }
      expect(await ada.ask(`/${photo.name}?upload`)).toEqual(progress)
      for (const wrong of [0, miB + 17 * kiB])
        expect(await ada.part(photo, wrong, 9)).toEqual(progress)
      expect(await ada.reads(photo)).toBe(false)
      expect(await ada.upload(photo, 16 * kiB)).toMatchObject(stored)
      expect(await ada.reads(photo)).toBe(true)
      expect(await ada.ask(`/${abandoned.name}?upload`)).toMatchObject({ offset: 0 })
      expect(await relay.storedBytes()).toBeLessThan(1.2 * miB)
    })

    test('needs the key, the mailbox and the right bytes', async () => {
      const relay = await start()
      const [ada, eve, photo] = [memberAt(relay), memberAt(relay), newPhoto()]
      const path = `/${photo.name}?offset=0`
      const noMailbox = { status: 409, reason: 'no-mailbox' }
      expect(await ada.upload(photo)).toMatchObject(noMailbox)
      expect(await ada.needs([photo])).toMatchObject(noMailbox)
      expect(await relay.storedBytes()).toBe(0)
      await ada.join()
      const forgeries = [
        [path, eve.signedPart(photo, 0, 1000)],
        [path, ada.signedPart(photo, 500, 500)],
        [path, ada.signedPart(newPhoto(), 0, 1000)],
        [path, Buffer.from(ada.segment())],
        ['', eve.signedStatement({})],
        ['', Buffer.alloc(3)]
      ] as const
      for (const [where, body] of forgeries)
        expect(await ada.ask(where, body)).toMatchObject({ status: 403, reason: 'proof' })
      const altered = { name: photo.name, bytes: newPhoto().bytes }
      expect(await ada.upload(altered, 400)).toMatchObject({ status: 422, reason: 'hash' })
      expect(await ada.stored()).toEqual([])
      expect(await ada.upload(photo, 400)).toMatchObject(stored)
      expect(await ada.reads(photo)).toBe(true)
    })
  })

  describe('a statement', () => {
    test('is a compare-and-swap, names what is missing, and is kept for others', async () => {
      const [photo, absent] = [newPhoto(), newPhoto()]
      const ada = await albumWith(await start(), photo)
      expect((await ada.fetch('?statement')).status).toBe(204)
      const body = ada.signedStatement({ needed: namesOf(photo, absent) })
      const replies = await Promise.all([ada.ask('', body), ada.ask('', body)])
      expect(replies.sort((a, b) => a.status - b.status)).toMatchObject([
        { status: 200, missing: [absent.name] },
        { status: 409, reason: 'version' }
      ])
      expect(Buffer.from(await (await ada.fetch('?statement')).arrayBuffer())).toEqual(body)
    })

    test('deletes a file only if it comes after the grace, and still does without it', async () => {
      const relay = await start()
      const [undone, sentAgain, deleted] = [newPhoto(), newPhoto(), newPhoto(miB)]
      const ada = await albumWith(relay, undone, sentAgain, deleted)
      await ada.needs([], { wallMs: 0 })
      await relay.passDays(29, ada)
      expect(await ada.state()).toMatchObject({ digest: digestOfNames([]), isDue: false })
      await ada.needs([], { wallMs: 9e15 })
      await relay.passDays(60, ada)
      expect(await ada.state()).toMatchObject({ isDue: true, graceDays: 30 })
      expect(await ada.reads(deleted)).toBe(true)
      expect(await ada.upload(sentAgain)).toMatchObject(stored)
      expect(await ada.needs([undone])).toEqual(accepted)
      expect(await ada.stored()).toEqual(namesOf(undone, sentAgain))
      expect(await ada.state()).toMatchObject({
        digest: digestOfNames([undone.name]),
        isDue: false
      })
      expect(await ada.reads(deleted)).toBe(false)
      expect(await relay.storedBytes()).toBeLessThan(64 * kiB)
    })

    test('takes files over from earlier links, at a full relay and without a copy', async () => {
      const relay = await start({
        files: { addressStoredBytesMax: 2 * miB + 6 * kiB, storedBytesMax: 3 * miB }
      })
      const [photo, dropped] = [newPhoto(miB + 1), newPhoto(miB)]
      const [first, second, third] = [
        await albumWith(relay, photo, dropped),
        await albumWith(relay),
        await albumWith(relay)
      ]
      await first.needs([], { isErased: true })
      expect(await second.needs([photo], { from: [third.id, first.id] })).toEqual(accepted)
      expect(await first.stored()).toEqual(namesOf(photo, dropped))
      await second.needs([], { isErased: true })
      expect(await third.needs([photo], { from: [second.id] })).toEqual(accepted)
      await relay.passDays(31, first, second, third)
      await until(async () => Number(await relay.storedBytes()) < 1.1 * miB)
      await until(async () => (await second.stored())?.length === 0)
      expect(await first.reads(photo)).toBe(false)
      expect(await third.reads(photo, 7)).toBe(true)
      await third.needs([])
      await relay.passDays(31, first, second, third)
      await third.needs([])
      await relay.passDays(8, first)
      await until(async () => Number(await relay.storedBytes()) < 16 * kiB)
    })
  })

  describe('the quotas', () => {
    test('of an album give room as soon as a file is marked, up to twice their size', async () => {
      const relay = await start({ files: { albumBytesMax: 32 * kiB, fileBytesMax: 20 * kiB } })
      const ada = await albumWith(relay, newPhoto(1), newPhoto(1))
      const full = { status: 507, reason: 'albumBytesMax' }
      const [large, photo] = [newPhoto(21 * kiB), newPhoto()]
      for (const reply of [await ada.upload(large), await ada.part(large, 0, 1)])
        expect(reply).toMatchObject({ status: 413, message: expect.stringContaining('20 KiB') })
      for (const reply of [await ada.upload(photo), await ada.part(photo, 0, 1)])
        expect(reply).toMatchObject(full)
      await until(() => relay.log().includes('albumBytesMax'))
      await ada.needs([])
      for (const each of [photo, newPhoto()]) expect(await ada.upload(each)).toMatchObject(stored)
      await ada.needs([])
      expect(await ada.upload(newPhoto())).toMatchObject(full)
    })

    test('of an address and of the relay count unfinished uploads, also after a restart', async () => {
      const relay = await start({ files: { addressStoredBytesMax: miB, storedBytesMax: 2 * miB } })
      const begin = async (address: string) =>
        (await memberAt(relay, address).join()).part(newPhoto(700 * kiB), 0, 1)
      expect(await begin('192.0.2.1')).toMatchObject({ status: 200 })
      await relay.restart()
      expect(await begin('192.0.2.1')).toMatchObject({
        status: 507,
        reason: 'addressStoredBytesMax'
      })
      expect(await begin('192.0.2.2')).toMatchObject({ status: 200 })
      expect(await begin('192.0.2.3')).toMatchObject({ status: 507, reason: 'storedBytesMax' })
    })

    test('of traffic end a transfer of files, and leave the appends alone', async () => {
      const ada = await albumWith(await start({ limits: { addressHourlyBytesMax: miB } }))
      const refused = { status: 429, reason: 'addressHourlyBytesMax' }
      expect(await ada.upload(newPhoto(2 * miB), 8 * kiB)).toMatchObject(refused)
      for (let appends = 0; appends < 4; appends++) await ada.join()
    })
  })

  describe('an album', () => {
    test('expires with its mailbox, except for what a later link has taken over', async () => {
      const relay = await start()
      const [photo, other] = [newPhoto(miB), newPhoto(miB)]
      const [old, next] = [await albumWith(relay, photo, other), await albumWith(relay)]
      await next.needs([photo], { from: [old.id] })
      await until(async () => {
        await relay.passDays(100, old, next)
        await fetch(`${relay.url}/mailboxes/${next.id}`)
        return Number(await relay.storedBytes()) < 1.1 * miB
      })
      expect(await old.stored()).toEqual([])
      expect(await next.reads(photo)).toBe(true)
      await until(async () => {
        await relay.passDays(100, old, next)
        return (await relay.storedBytes()) === 0
      })
    })

    test('is refused by a relay with files off, which leaves it as it is', async () => {
      const relay = await start()
      const photo = newPhoto()
      const ada = await albumWith(relay, photo)
      await relay.restart({ files: false })
      for (const reply of [await ada.state(), await ada.part(photo, 0, 1)])
        expect(reply).toMatchObject({ status: 404, reason: 'off' })
      expect((await ada.fetch()).headers.get('access-control-allow-origin')).toBe('*')
      await relay.passDays(40, ada)
      await ada.join()
      await relay.restart({})
      expect(await ada.reads(photo)).toBe(true)
    })

    test('refuses malformed requests, and marks each answer for a page of any origin', async () => {
      const photo = newPhoto()
      const ada = await albumWith(await start(), photo)
      const part = (bytes: number) => ada.signed(partAction(photo.name, 0), Buffer.alloc(bytes))
      const requests = [
        ['/..%2Fphoto'],
        ...['-1', '1001', '0.5', 'x'].map(from => [`/${photo.name}?from=${from}`] as const),
        [`/${photo.name}`, part(1)],
        ...[0, 1001, partBytesMax + 1].map(
          bytes => [`/${photo.name}?offset=0`, part(bytes)] as const
        ),
        ['', ada.signed('statement', Buffer.from('null'))],
        ['', ada.signedStatement({ needed: ['../x'] })],
        ['', ada.signedStatement({ from: Array.from({ length: 17 }, () => ada.id) })]
      ] as const
      for (const [path, body] of requests)
        expect(await ada.ask(path, body), path).toMatchObject({ status: 400, reason: 'malformed' })
      for (const path of ['', '?statement', '/x', `/${photo.name}`])
        expect(Object.fromEntries((await ada.fetch(path)).headers)).toMatchObject({
          'dynamesh-files': '1',
          'access-control-allow-origin': '*',
          'access-control-expose-headers': expect.stringContaining('dynamesh-files'),
          'x-content-type-options': 'nosniff'
        })
    })

    test('is held to the origins and to the admission hook', async () => {
      const ada = memberAt(await start({ origins: ['https://a.example'], admitsByCookie: true }))
      const photo = newPhoto()
      ada.headers = { cookie: 'create read' }
      await ada.join()
      expect(await ada.upload(photo)).toMatchObject({ status: 403, reason: 'admission' })
      ada.headers = { cookie: 'append' }
      expect(await ada.part(photo, 0, 1000)).toMatchObject(stored)
      expect(await ada.ask(`/${photo.name}`)).toMatchObject({ status: 403, reason: 'admission' })
      ada.headers = { cookie: 'read', origin: 'https://b.example' }
      expect(await ada.state()).toMatchObject({ status: 403, reason: 'origin' })
    })
  })
}
