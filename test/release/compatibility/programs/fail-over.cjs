/** Kills the active controller and a leader in turn. Each step needs timeouts and heartbeats in real time. */
exports.failOver = async cluster => {
  try {
    for (const find of [() => cluster.activeController(), () => cluster.leaderOf('orders')]) {
      const first = await find();
      await first.kill();
      if ((await find()).id === first.id) throw new Error('the killed node still has its role');
      await first.restart();
      await cluster.inSync();
    }
  } finally {
    await cluster.close();
  }
};

exports.OPTIONS = { brokers: 3, topics: { orders: 1 }, security: true, console: true };
