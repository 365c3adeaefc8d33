/**
 * Embeds the rows that a server has rendered in a page's HTML, and reads them back in the browser,
 * for apps whose framework does not do that.
 */

const id = 'dynamesh-rendered'

/**
 * Returns an HTML element with any JSON, such as the results of `renderedEntries`. The JSON is
 * escaped, so no text in it can end the element. `$` is escaped too, so you can insert the result
 * into a template with `String.replace`. The browser does not run the element, so a content
 * security policy need not allow it.
 *
 * @example const html = renderedScript({ title: '</script>' })
 */
export function renderedScript(data: unknown): string {
  // Escaping all non-ASCII characters also makes the text independent of the page's encoding.
  const text = JSON.stringify(data ?? null).replaceAll(
    /[<>&$\u007f-\uffff]/g,
    unit => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`
  )
  return `<script type="application/json" id="${id}">${text}</script>`
}

/**
 * Returns what `renderedScript` has put into this page, or `undefined`. It removes the element, so
 * that the user's data does not stay in the document after a sign-out. Call it once.
 *
 * @example const data = takeRendered()
 */
export function takeRendered(): unknown {
  const script = document.querySelector(`script#${id}`)
  script?.remove()
  return (JSON.parse(script?.textContent ?? 'null') as unknown) ?? undefined
}
