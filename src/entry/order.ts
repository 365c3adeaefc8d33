/**
 * `dynamesh/order`: lists and columns whose items several people insert and move at once.
 *
 * @packageDocumentation
 */
export {
  type Destination,
  inColumns,
  inOrder,
  move,
  type Place,
  place,
  type Placed,
  placeFor,
  placesFor
} from '../app/order/order.ts'
