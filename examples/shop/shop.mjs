// A shop that takes orders in every region, also during a partition. It trades for one day in one
// region, and prints what it sold and the price that it set.
// usage: node shop.mjs BOLT_URL REGION_NUMBER DAY
import neo4j from "neo4j-driver";

const PRODUCTS = ["tea", "coffee", "cocoa"];
const CURRENCIES = ["EUR", "USD", "JPY"];

// Regions that merge the same pattern create one entity, and its initial stock counts once.
const LIST = "MERGE (p:Product {name: $product}) ON CREATE SET p.stock = 1000";
const SIGN_UP = "MERGE (u:User {name: $user}) MERGE (u)-[:HAS]->(:Cart)";

// Increments add up. The user and the cart are both written, so that a concurrent CLOSE_ACCOUNT
// wins or loses for both.
const BUY = `
  MATCH (u:User {name: $user})-[:HAS]->(c:Cart), (p:Product {name: $product})
  MERGE (c)-[h:HOLDS]->(p)
    ON CREATE SET h.quantity = $quantity
    ON MATCH SET h.quantity = h.quantity + $quantity
  SET p.stock = p.stock - $quantity,
      c.items = coalesce(c.items, 0) + $quantity,
      u.orders = coalesce(u.orders, 0) + 1
  RETURN p.stock`;

// Amount and currency win or lose together. The losing price is listed as a conflict.
const SET_PRICE = "MATCH (p:Product {name: 'tea'}) SET p.amount = $amount, p.currency = $currency";
const CLOSE_ACCOUNT = "MATCH (u:User {name: $user})-[:HAS]->(c:Cart) DETACH DELETE u, c";

const url = process.argv[2];
const region = Number(process.argv[3]);
const day = Number(process.argv[4]);
if (CURRENCIES[region] === undefined || !Number.isInteger(day)) {
  process.stderr.write(
    "usage: node shop.mjs BOLT_URL REGION_NUMBER DAY (regions are 0, 1 and 2)\n",
  );
  process.exit(64);
}

/** Three customers of a day visit every region, and one only this region. */
const customersOf = (date) =>
  ["ada", "alan", "grace", `local${region}`].map((name) => `${name}-${date}`);

const driver = neo4j.driver(url);
try {
  for (const product of PRODUCTS) await driver.executeQuery(LIST, { product });
  for (const user of customersOf(day)) await driver.executeQuery(SIGN_UP, { user });

  const sales = [];
  for (const [at, user] of [...customersOf(day), ...customersOf(day - 1)].entries()) {
    const sale = { user, product: PRODUCTS[at % PRODUCTS.length], quantity: 1 + (at % 2) };
    const { records } = await driver.executeQuery(BUY, sale);
    if (records.length > 0) sales.push(sale);
  }

  const price = { amount: 10 * day + region, currency: CURRENCIES[region] };
  await driver.executeQuery(SET_PRICE, price);
  await driver.executeQuery(CLOSE_ACCOUNT, { user: customersOf(day - 1)[region] });
  process.stdout.write(`${JSON.stringify({ sales, price })}\n`);
} finally {
  await driver.close();
}
