/** The life of a video in Chromium: it is sent and fetched in parts, plays, is copied and deleted. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { statSync } from 'node:fs'
import { join } from 'node:path'
import type { BrowserContext, Page } from 'playwright'
import { fileUrl, type FileReference } from '../../../src/entry/nodejs-files.ts'
import { droppingLink } from '../../setup/links/dropping-link.ts'
import { pollEvery } from '../../setup/poll.ts'
import type { App } from './page.ts'

declare const app: App

export interface Stage {
  readonly folder: string
  readonly url: string
  /** With S3, the bytes do not take the link to the handler. */
  readonly hasS3: boolean
  readonly context: BrowserContext
  readonly openTab: (url: string) => Promise<Page>
}

/** 50 seconds of noise, at about 1 MB each. Its index is at its end, so a player needs ranges. */
function makeVideo(path: string): number {
  const source = 'color=gray:s=320x240:r=25:d=50,noise=alls=100:allf=t'
  const coding = '-c:v libx264 -preset ultrafast -g 25 -b:v 8M -maxrate 8M -bufsize 2M'.split(' ')
  execFileSync('ffmpeg', ['-loglevel', 'error', '-f', 'lavfi', '-i', source, ...coding, path])
  return statSync(path).size
}

export async function videoLives({ folder, url, hasS3, context, openTab }: Stage): Promise<void> {
  const path = join(folder, 'video.mp4')
  const [bytes, link] = [makeVideo(path), await droppingLink(url, 2_000_000)]
  let page = await openTab(link.url)
  const reload = async (): Promise<void> => {
    await page.close()
    page = await openTab(link.url)
  }
  const tell = (way: string, before: number): void => {
    const cost = (link.bytes - before) / bytes
    assert(cost <= 1.5, `${way} has cost ${cost} times the size`)
    if (!hasS3)
      console.log(`${way}, with a reload and a drop each 2 MB: ${cost.toFixed(2)} times its size.`)
  }
  let partsBytes = 0
  context.on('request', request => {
    if (request.method() === 'PUT' && request.url().includes('partNumber'))
      partsBytes += 5 * 2 ** 20
  })

  await page.setInputFiles('input', path)
  const video = (await page.evaluate(() => app.addChosen())) as FileReference
  await page.evaluate(least => app.hasSent(least), bytes / 3)
  await reload()
  await pollEvery(100, 'the upload', async () => (await page.evaluate(() => app.unsent())) === 0)
  tell(`The upload of ${Math.round(bytes / 1e6)} MB`, 0)
  if (hasS3)
    console.log(
      `With a reload, ${partsBytes / 5 / 2 ** 20} parts were begun for ${Math.ceil(bytes / 5 / 2 ** 20)}.`
    )
  assert(partsBytes < 1.5 * bytes)

  const before = link.bytes
  await page.evaluate(file => app.fetchAnew(file), video)
  if (!hasS3) await pollEvery(100, 'half the download', async () => link.bytes > before + bytes / 2)
  await reload()
  assert.equal(await page.evaluate(file => app.keptSize(file), video), bytes)
  tell('Its download', before)

  await page.close()
  page = await openTab(url)
  const ranges: string[] = []
  page.on('response', answer => {
    if (answer.status() === 206) ranges.push(answer.headers()['content-range'] ?? '')
  })
  const played = await page.evaluate(file => app.play(file, 40), video)
  assert(played.duration === 50 && played.seconds > 40 && played.frames > 0, JSON.stringify(played))
  const starts = ranges.map(range => Number(/\d+/.exec(range)?.[0]) / bytes)
  assert(
    starts.some(start => start > 0.7 && start < 0.9),
    `no range at the seek: ${ranges.join()}`
  )
  console.log('By its URL it plays, and seeks to second 40:', { played, ranges })

  const moved = await page.evaluate(file => app.move(file), video)
  await pollEvery(100, 'the move', async () => (await page.evaluate(() => app.unsent())) === 0)
  assert.equal((await fetch(fileUrl(url, video))).status, 410)
  await page.goto(fileUrl(url, moved))
  await page.waitForFunction(() => document.querySelector('video')?.duration === 50)
  console.log("After a move its URL answers 410, and the copy opens in the browser's own player.")
  await context.close()
}
