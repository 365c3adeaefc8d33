import type { Page } from 'playwright'

/** The words that a page draws on two lines. Ids and addresses are no words, and may break. */
export function brokenWords(page: Page): Promise<readonly string[]> {
  return page.evaluate(() => {
    const broken: string[] = []
    const texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT)
    const range = document.createRange()
    for (let text = texts.nextNode(); text !== null; text = texts.nextNode()) {
      const words = text.textContent?.matchAll(/(?<=^|\s)\p{L}{2,20}(?=[\s.,:]|$)/gu) ?? []
      for (const { 0: word, index } of words) {
        range.setStart(text, index)
        range.setEnd(text, index + word.length)
        if (new Set([...range.getClientRects()].map(({ top }) => top)).size > 1) broken.push(word)
      }
    }
    return broken
  })
}
