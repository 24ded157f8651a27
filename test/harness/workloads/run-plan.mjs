// Runs a generated transaction, and returns its results in the form of the oracle's.

async function runGroup(tx, statements) {
  const results = [];
  for (const { sql, params } of statements) {
    const { changes, lastInsertRowid, rows } = await tx.execute(sql, params);
    results.push([changes, lastInsertRowid, rows.map(Object.values)]);
  }
  return results;
}

export function runPlan(db, { groups: [first, ...others], isAbandoned, options }) {
  return db.transaction(async (tx) => {
    const results = [await runGroup(tx, first)];
    for (const group of others) {
      const nested = tx.transaction((inner) => runGroup(inner, group));
      results.push(await nested.catch(({ code, message }) => `${code}: ${message}`));
    }
    if (isAbandoned) throw Object.assign(new Error("abandoned"), { code: "ABANDONED" });
    return results;
  }, options);
}
