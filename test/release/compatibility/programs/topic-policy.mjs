export default {
  validate({ topic }) {
    if (topic === 'refused') throw new Error('this name is not allowed');
  },
};
