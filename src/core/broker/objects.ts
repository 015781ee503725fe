/** The names of a broker's objects in events. */

export const aboutBrokerGroup = (name: string): string => `broker group ${name}`;
export const aboutTopic = (topic: string): string => `topic ${topic}`;
export const aboutQueue = (topic: string, queue: number | string): string => `queue ${topic}/${queue}`;
export const aboutMessage = (commitLogOffset: number | string): string => `message ${commitLogOffset}`;
export const aboutConsumerGroup = (group: string): string => `consumer group ${group}`;
/** One consumer group's progress on one topic. */
export const aboutSubscription = (group: string, topic: string): string => `subscription ${group}@${topic}`;
/** @param key `GROUP@TOPIC@QUEUE`. */
export const aboutLock = (key: string): string => `lock ${key}`;
