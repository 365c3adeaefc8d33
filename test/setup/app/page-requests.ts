/** Requests that a test makes with the cookies of a page. */
import type { APIResponse, Page } from 'playwright'

/**
 * A server of Node.js closes an idle connection after five seconds, perhaps just as Playwright uses
 * it again. A browser then repeats its request, and Playwright does so only with this option. It
 * repeats nothing but a reset connection.
 */
export const likeBrowser = { maxRetries: 2 } as const

export function getAs(page: Page, url: string): Promise<APIResponse> {
  return page.request.get(url, likeBrowser)
}
