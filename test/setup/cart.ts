/** The shopping carts of the end-to-end test: their type, their merge function and sample data. */
import { prng } from '../../src/dynamo/core/prng.ts'
import { json } from '../../src/store/peer/collections/json-codec.ts'

export interface CartItem {
  readonly sku: string
  readonly name: string
  readonly quantity: number
  readonly priceCents: number
}

export interface Cart {
  readonly customer: string
  /** In the order of their `sku`. */
  readonly items: readonly CartItem[]
}

export const cartCodec = json<Cart>()

/**
 * Union of the items; the larger quantity of an item that several carts have. Does not depend on
 * the order.
 */
export function mergeCarts(carts: readonly Cart[]): Cart {
  const items = new Map<string, CartItem>()
  for (const item of carts.flatMap(cart => cart.items)) {
    const known = items.get(item.sku)
    if (known === undefined || known.quantity < item.quantity) items.set(item.sku, item)
  }
  return {
    customer: carts[0]?.customer ?? '',
    items: [...items.values()].toSorted((a, b) => (a.sku < b.sku ? -1 : 1))
  }
}

export function withItem(cart: Cart | undefined, item: CartItem): Cart {
  return mergeCarts([
    cart ?? { customer: item.sku, items: [] },
    { customer: cart?.customer ?? item.sku, items: [item] }
  ])
}

export const itemNamed = (name: string): CartItem => ({
  sku: name,
  name,
  quantity: 1,
  priceCents: 450
})

/** Carts of 0 to 12 items with names in several scripts, the same for the same seed. */
export function sampleCarts(count: number, seed: string): readonly Cart[] {
  const random = prng(seed)
  const names = [
    'coffee',
    'Grüner Tee',
    '紅茶',
    'оливки',
    '🚲 bell',
    'a "quoted" jar',
    '\u0000 and \\'
  ]
  return Array.from({ length: count }, (_, index) => ({
    customer: `customer ${index}`,
    items: Array.from({ length: random.below(13) }, (__, place) => ({
      sku: `sku-${String(place).padStart(2, '0')}`,
      name: names[random.below(names.length)] ?? '',
      quantity: 1 + random.below(9),
      priceCents: random.below(1_000_000)
    }))
  }))
}
