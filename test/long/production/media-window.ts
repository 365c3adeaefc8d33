/** A window of the starter whose user attaches large photos and voice notes. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { poll } from '../../setup/poll.ts'
import { TaskWindow } from '../../setup/app/task-window.ts'

const photoBytes = { small: 2000, large: 10_000_000 }
/** Of all files that these users attach. */
export const fileSizes: readonly number[] = [...Object.values(photoBytes), voiceNote().length]

export interface Row {
  readonly title: string
  readonly isDone: boolean
  readonly taker: string
  /** Each begins with its author's name. */
  readonly comments: readonly string[]
  /** True once the device has the bytes. */
  readonly hasFile: boolean
}

/** A decoder passes over what follows the picture, and the device checks the hash of all of it. */
function photo(bytes: number, mark: string): Buffer {
  const pixel = Buffer.from('R0lGODlhAQABAIAAAAAAAP///ywAAAAAAQABAAACAUwAOw==', 'base64')
  return Buffer.concat([pixel, Buffer.from(mark), randomBytes(bytes)], bytes)
}

/** A second of a sawtooth as WAV: one channel, 8,000 samples of one byte. */
function voiceNote(): Buffer {
  const rate = 8000
  const words = (...values: number[]): Buffer => Buffer.from(Uint32Array.from(values).buffer)
  const halves = (...values: number[]): Buffer => Buffer.from(Uint16Array.from(values).buffer)
  const format = [Buffer.from('fmt '), words(16), halves(1, 1), words(rate, rate), halves(1, 8)]
  const data = [Buffer.from('data'), words(rate), new Uint8Array(rate).map((_, at) => at * 8)]
  const wave = Buffer.concat([Buffer.from('WAVE'), ...format, ...data])
  return Buffer.concat([Buffer.from('RIFF'), words(wave.length), wave])
}

export class MediaWindow extends TaskWindow {
  /** The bytes of the photo have `mark`, by which a test finds them on a disk. */
  async addWithPhoto(title: string, size: keyof typeof photoBytes, mark = ''): Promise<void> {
    await this.#addWith(title, 'image/gif', photo(photoBytes[size], mark))
  }

  async addWithVoiceNote(title: string): Promise<void> {
    await this.#addWith(title, 'audio/wav', voiceNote())
  }

  rows(): Promise<Row[]> {
    return this.page.locator('li').evaluateAll(items =>
      items.map(item => ({
        title:
          item.querySelector<HTMLInputElement>('textarea, input[aria-label=Title]')?.value ?? '',
        isDone: item.querySelector('[aria-label=Done]:checked') !== null,
        taker: item.querySelector(':scope > span')?.textContent.replace('taken by ', '') ?? '',
        comments: Array.from(item.querySelectorAll('details span'), span => span.textContent),
        hasFile: item.querySelector('[src^="blob:"]') !== null
      }))
    )
  }

  async seesPhotoOf(title: string): Promise<void> {
    await this.task(title)
      .locator('img[src^="blob:"]')
      .evaluate((image: HTMLImageElement) => image.decode())
  }

  async hears(title: string): Promise<void> {
    const seconds = await this.task(title)
      .locator('audio')
      .evaluate(async (audio: HTMLAudioElement) => {
        await audio.play()
        return audio.duration
      })
    assert.equal(seconds, 1)
  }

  /** The user comes back to the tab, and taps the offer. */
  async takesNewVersion(): Promise<void> {
    const offer = this.page.getByRole('button', { name: 'Update' })
    await poll('the offer', async () => {
      await this.page.evaluate(() => document.dispatchEvent(new Event('visibilitychange')))
      return offer.isVisible()
    })
    await Promise.all([this.page.waitForEvent('load'), offer.click()])
  }

  /** Returns the function that gives the link its speed back. */
  async slowUploads(bytesPerSecond: number): Promise<() => Promise<unknown>> {
    const session = await this.page.context().newCDPSession(this.page)
    const link = { offline: false, latency: 0, downloadThroughput: -1 }
    const limit = (uploadThroughput: number): Promise<unknown> =>
      session.send('Network.emulateNetworkConditions', { ...link, uploadThroughput })
    await session.send('Network.enable')
    await limit(bytesPerSecond)
    return () => limit(-1)
  }

  async #addWith(title: string, mimeType: string, buffer: Buffer): Promise<void> {
    await this.add(title)
    await this.task(title)
      .locator('[type=file]:enabled')
      .setInputFiles({ name: title, mimeType, buffer })
    await this.task(title).getByRole('figure').waitFor()
  }
}
