/**
 * A page in Chromium that runs one peer of a given build of the library, and is driven from
 * Node.js.
 */
import { mkdtempSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import type { Browser, Page } from 'playwright'
import { projectFolder } from '../project.ts'
import { serveTabPage, type TabPage } from '../tab-page.ts'
import type { DeviceCalls, TicketRoute } from './device-script.ts'

/**
 * Serves the page. Its entry is written below `folder`, and imports `library` from there: a file,
 * or `dynamesh` if the folder is a project that has installed it.
 */
export function serveDevicePage(
  folder: string,
  library = join(projectFolder, 'src', 'entry', 'browser-split.ts')
): Promise<TabPage> {
  const entry = join(mkdtempSync(join(folder, 'page-')), 'entry.js')
  const lines = [
    `import * as library from ${JSON.stringify(library)}`,
    `import { deviceCalls } from ${JSON.stringify(fileURLToPath(new URL('device-script.ts', import.meta.url)))}`,
    'globalThis.device = deviceCalls(library, globalThis.ticketFor)'
  ]
  writeFileSync(entry, lines.join('\n'))
  return serveTabPage(pathToFileURL(entry))
}

export class Device {
  readonly #page: Page

  private constructor(page: Page) {
    this.#page = page
  }

  /** Opens the page in a browser context of its own, so its databases are empty. */
  static async open(browser: Browser, { url }: TabPage, ticketFor?: TicketRoute): Promise<Device> {
    const page = await (await browser.newContext()).newPage()
    if (ticketFor !== undefined) await page.exposeFunction('ticketFor', ticketFor)
    await page.goto(url)
    return new Device(page)
  }

  async call<Name extends keyof DeviceCalls>(
    name: Name,
    ...values: Parameters<DeviceCalls[Name]>
  ): Promise<Awaited<ReturnType<DeviceCalls[Name]>>> {
    // Playwright carries one long text much faster than the thousands of small objects of a
    // database.
    const answer = await this.#page.evaluate(
      async ([called, json]) => {
        const { device } = globalThis as unknown as {
          device: Record<typeof called, (...values: unknown[]) => unknown>
        }
        return JSON.stringify((await device[called](...JSON.parse(json))) ?? null)
      },
      [name, JSON.stringify(values)] as const
    )
    return JSON.parse(answer) as Awaited<ReturnType<DeviceCalls[Name]>>
  }

  async reload(): Promise<void> {
    await this.#page.reload()
  }

  close(): Promise<void> {
    return this.#page.context().close()
  }
}
