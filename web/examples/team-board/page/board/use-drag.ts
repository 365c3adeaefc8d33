/**
 * Dragging a card. A mouse takes it anywhere. A finger takes it by its grip, because elsewhere a
 * finger scrolls.
 */
import type { Destination } from 'dynamesh/order'
import { useEffect, useEffectEvent, useState, type PointerEvent as ReactPointerEvent } from 'react'
import { destinationAt, ghostOf, scrollAt } from './drag-view.ts'

export interface Drag {
  readonly id: string
  /** Where the card would land now. */
  readonly to: Destination | undefined
}

/** A press that moves less than this is a click. */
const slackPixels = 5

export function cardIdAt(target: EventTarget): string | undefined {
  return (target as Element).closest<HTMLElement>('[data-card]')?.dataset['card']
}

export function useDrag(onDrop: (id: string, to: Destination) => void) {
  const [press, setPress] = useState<PointerEvent>()
  const [drag, setDrag] = useState<Drag>()
  const drop = useEffectEvent(onDrop)

  useEffect(() => {
    if (press === undefined) return undefined
    const id = cardIdAt(press.target as Element) as string
    const ended = new AbortController()
    const { signal } = ended
    let pointer = press
    let ghost: HTMLElement | undefined

    // It runs in every frame, so that a column also scrolls while the pointer rests at its edge.
    const follow = (): void => {
      if (signal.aborted || ghost === undefined) return
      ghost.style.translate = `${pointer.x - press.x}px ${pointer.y - press.y}px`
      scrollAt(pointer)
      const now = { id, to: destinationAt(pointer) }
      setDrag(former => (JSON.stringify(former) === JSON.stringify(now) ? former : now))
      requestAnimationFrame(follow)
    }
    const onMove = (event: PointerEvent): void => {
      pointer = event
      if (ghost !== undefined || Math.hypot(event.x - press.x, event.y - press.y) < slackPixels)
        return
      ghost = ghostOf(press.target as Element)
      // From here on the release is no click on the card.
      document.body.setPointerCapture(event.pointerId)
      follow()
    }
    const end = (to?: Destination): void => {
      if (to !== undefined) drop(id, to)
      setPress(undefined)
    }
    addEventListener('pointermove', onMove, { signal })
    addEventListener('pointerup', event => end(ghost && destinationAt(event)), { signal })
    addEventListener('pointercancel', () => end(), { signal })
    addEventListener('keydown', ({ key }) => key === 'Escape' && end(), { signal })
    return () => {
      ended.abort()
      ghost?.remove()
      setDrag(undefined)
    }
  }, [press])

  const onPointerDown = ({ target, button, pointerType, nativeEvent }: ReactPointerEvent): void => {
    const handle = pointerType === 'mouse' ? '[data-card]' : '.grip'
    if (button === 0 && (target as Element).closest(handle) !== null) setPress(nativeEvent)
  }
  return { drag, onPointerDown }
}
