/**
 * When the control with the focus goes, as a deleted task's button does, the focus moves to what was
 * around it. It never moves to another field or button, where the next key would change something.
 */
export function keepFocus(root: HTMLElement) {
  let focused: Element = root
  let around: (Element | null | undefined)[] = []
  root.addEventListener('focusin', ({ target }) => {
    focused = target as Element
    const row = focused.closest('li')
    const summary = focused.closest('details')?.firstElementChild
    around = [summary, row, row?.nextElementSibling, row?.previousElementSibling, root]
  })
  new MutationObserver(() => {
    const isGone = !focused.isConnected || focused.matches(':disabled')
    if (!isGone || ![document.body, focused].includes(document.activeElement ?? focused)) return
    const place = around.find(each => each?.isConnected) as HTMLElement
    place.focus({ preventScroll: true })
  }).observe(document.body, { subtree: true, childList: true, attributeFilter: ['disabled'] })
  root.tabIndex = -1
}
