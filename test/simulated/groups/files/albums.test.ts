/** A few seeds of `story.ts`, and the cases that its small albums never reach. */
import { describe, expect, test } from 'vitest'
import { prng } from '../../../../src/dynamo/core/prng.ts'
import { syncAlbum } from '../../../../src/groups/files/album-sync.ts'
import { fileName, neededFilesMax } from '../../../../src/relay-formats/album.ts'
import { dayMs } from '../../../../src/relay/albums/limits.ts'
import { newPhoto, type Photo } from '../../../setup/relay/album-member.ts'
import { Link } from './link.ts'
import { Site } from './site.ts'
import { Story } from './story.ts'

test.each([1, 2, 3, 4])('Seed %i loses no acknowledged file, and frees the space.', async seed => {
  const story = new Story(seed)
  await story.run()
  expect(story.counts.checked).toBeGreaterThan(0)
})

class Scene {
  readonly site = new Site(prng(1))
  readonly #links: Link[] = []

  async run<Result>(work: Promise<Result>): Promise<Result> {
    await this.site.run(work)
    return work
  }

  async linkWith(...photos: readonly Photo[]): Promise<Link> {
    const link = new Link(this.site, `link ${this.#links.length}`, this.#links)
    this.#links.push(link)
    await this.run(link.open())
    for (const photo of photos) await this.run(link.upload(photo, 1000, 1))
    return link
  }

  /** Resolves to the missing files. */
  sync(link: Link, photos: readonly Photo[], from: readonly Link[] = []) {
    const needed = async () => photos.map(({ name }) => name)
    const needs = { needed, from: from.map(({ keys }) => keys.id), wallMs: () => 0 }
    return this.run(syncAlbum(link, needs, new AbortController().signal))
  }

  maintainAfter(days: number): Promise<void> {
    this.site.wallMs += days * dayMs
    return this.run(this.site.process.albums.maintain())
  }

  bytesBelow(prefix: string): number {
    const { site } = this
    return site.paths(prefix).reduce((sum, path) => sum + Number(site.objects.get(path)?.length), 0)
  }
}

describe('an album', () => {
  test('of many files writes a small head for one more, and outlasts a restart', async () => {
    const scene = new Scene()
    const photos = Array.from({ length: 140 }, () => newPhoto())
    const link = await scene.linkWith(...photos)
    expect(scene.bytesBelow('files/albums/')).toBeLessThan(2000)
    await scene.sync(link, photos.slice(3))
    await scene.maintainAfter(30)
    await scene.sync(link, photos.slice(3))
    scene.site.kill()
    const missing = await scene.sync(link, photos)
    expect(missing).toEqual(photos.slice(0, 3).map(({ name }) => name))
    expect(scene.site.paths('files/').filter(path => path.endsWith('.base'))).toHaveLength(1)
  })

  test('of the most files refuses one more, and follows a new link in one statement', async () => {
    const scene = new Scene()
    const [old, next] = [await scene.linkWith(), await scene.linkWith()]
    const photos = Array.from({ length: neededFilesMax }, (_, index) => ({
      name: fileName(index.toString(16).padStart(32, '0'), 1000),
      bytes: Buffer.alloc(0)
    }))
    // So many uploads would take minutes. This head is spelled out, as the README has it.
    const stamp = '0'.repeat(20)
    const changes = photos.map(({ name }) => [name, { stamp }])
    const head = { format: 1, version: '', isErased: false, changes, uploads: [], borrowers: [] }
    const { id } = old.keys
    const path = `files/albums/${id.charAt(0)}/${id}.${stamp}.000000.300000000`
    scene.site.objects.set(path, Buffer.from(JSON.stringify(head)))
    const needed = photos.map(({ name }) => name)
    const statement = { version: '', wallMs: 0, needed, from: [id] }
    expect(await scene.run(next.declare(statement))).toEqual({ missing: [] })
    await expect(scene.run(next.upload(newPhoto(), 1000, 1))).rejects.toThrow('16384 files')
  })

  test('takes over the files of twenty earlier homes, which takes two statements', async () => {
    const scene = new Scene()
    const photos = Array.from({ length: 20 }, () => newPhoto())
    let earlier: Link[] = []
    for (const [index, photo] of photos.entries()) {
      const link = await scene.linkWith(photo)
      expect(await scene.sync(link, photos.slice(0, index + 1), earlier)).toEqual([])
      earlier = [link]
    }
    for (const photo of photos)
      expect(await scene.run((earlier[0] as Link).serves(photo))).toBe(true)
  })

  test('keeps what it has lent while the borrower has yet to list it', async () => {
    const scene = new Scene()
    const photo = newPhoto()
    const old = await scene.linkWith(photo)
    const ofOld = scene.site.process.albums.use.bind(scene.site.process.albums, old.keys.id)
    await scene.sync(old, [])
    await scene.maintainAfter(30)
    scene.site.wallMs += dayMs
    await scene.run(ofOld(album => album.lend('0'.repeat(64))))
    await scene.sync(old, [])
    await scene.maintainAfter(0)
    expect(await scene.run(ofOld(album => album.chunk(photo.name, 0)))).toHaveLength(1000)
    await scene.maintainAfter(1)
    expect(await scene.run(ofOld(album => album.chunk(photo.name, 0)))).toBeUndefined()
  })

  test('that is erased gives the next link a whole grace, also for a file that was due', async () => {
    const scene = new Scene()
    const photo = newPhoto()
    const [old, next] = [await scene.linkWith(photo), await scene.linkWith()]
    await scene.sync(old, [])
    await scene.maintainAfter(40)
    const { version } = await scene.run(old.state())
    await scene.run(old.declare({ version, wallMs: 0, needed: [], from: [], isErased: true }))
    await scene.maintainAfter(29)
    expect(await scene.sync(next, [photo], [old])).toEqual([])
  })

  test('goes on with higher stamps after the bucket has lost its claims', async () => {
    const scene = new Scene()
    const [before, after] = [newPhoto(), newPhoto()]
    const link = await scene.linkWith()
    scene.site.kill()
    await scene.run(link.upload(before, 1000, 1))
    for (const path of scene.site.paths('claims/')) scene.site.objects.delete(path)
    scene.site.kill()
    await scene.run(link.upload(after, 1000, 1))
    for (const photo of [before, after]) expect(await scene.run(link.serves(photo))).toBe(true)
  })

  test('whose head is damaged is emptied, and its members refill it', async () => {
    const scene = new Scene()
    const photo = newPhoto()
    const link = await scene.linkWith(photo)
    for (const path of scene.site.paths('files/albums/')) scene.site.objects.set(path, photo.bytes)
    link.excuse()
    scene.site.kill()
    expect(await scene.sync(link, [photo])).toEqual([photo.name])
    await scene.run(link.upload(photo, 1000, 1))
    await scene.maintainAfter(1)
    expect(await scene.run(link.serves(photo))).toBe(true)
    expect(scene.bytesBelow('files/data/')).toBeLessThan(2000)
  })

  test('acknowledges no file once a second process has started', async () => {
    const scene = new Scene()
    const link = await scene.linkWith(newPhoto())
    const photo = newPhoto()
    await scene.run(link.upload(photo, 500, 1))
    const first = scene.site.process
    scene.site.kill()
    await scene.run(link.state())
    scene.site.process = Object.assign(first, { isDead: false })
    await expect(scene.run(link.upload(photo, 500, 1))).rejects.toThrow('taken over')
  })
})
