// The thread pool that the parallel searches use.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <exception>
#include <functional>
#include <mutex>
#include <string>
#include <system_error>
#include <thread>
#include <vector>

#include "electionlab/core/errors.h"

namespace electionlab::check {

/// Distributes numbered tasks over a fixed set of threads. The calling thread works as thread 0.
class ThreadPool {
 public:
    explicit ThreadPool(int threads) {
        try {
            for (int i = 1; i < threads; ++i) {
                threads_.emplace_back([this, i] { worker_loop(i); });
            }
        } catch (const std::system_error&) {
            stop();
            // Going on with fewer threads would fail later, because their stacks fill the memory.
            invalid("threads", std::to_string(threads),
                    "must be fewer, because the system could start only " +
                        std::to_string(threads_.size() + 1));
        }
    }
    ThreadPool(const ThreadPool&) = delete;
    ThreadPool& operator=(const ThreadPool&) = delete;
    ~ThreadPool() { stop(); }

    /// Calls `work(thread, task)` for each task, and waits for all of them. If a task throws, the
    /// first exception is rethrown after all threads have stopped. The calling thread calls
    /// `while_waiting` about every 50 ms once it has no task left. That function must not throw.
    void run(
        std::size_t tasks, const std::function<void(int, std::size_t)>& work,
        const std::function<void()>& while_waiting = [] {}) {
        if (threads_.empty() || tasks <= 1) {
            for (std::size_t task = 0; task < tasks; ++task) {
                work(0, task);
            }
            return;
        }
        {
            const std::scoped_lock lock(mutex_);
            work_ = &work;
            tasks_ = tasks;
            next_ = 0;
            failure_ = nullptr;
            busy_ = static_cast<int>(threads_.size());
            ++round_;
        }
        wake_.notify_all();
        run_tasks(0);
        std::unique_lock lock(mutex_);
        while (
            !done_.wait_for(lock, std::chrono::milliseconds(50), [this] { return busy_ == 0; })) {
            lock.unlock();
            while_waiting();
            lock.lock();
        }
        if (failure_) {
            std::rethrow_exception(failure_);
        }
    }

 private:
    void stop() {
        {
            const std::scoped_lock lock(mutex_);
            stopping_ = true;
        }
        wake_.notify_all();
        for (std::thread& thread : threads_) {
            thread.join();
        }
    }
    void run_tasks(int thread) {
        for (;;) {
            const std::size_t task = next_.fetch_add(1);
            if (task >= tasks_) {
                return;
            }
            try {
                (*work_)(thread, task);
            } catch (...) {
                const std::scoped_lock lock(mutex_);
                if (!failure_) {
                    failure_ = std::current_exception();
                }
                next_ = tasks_;
            }
        }
    }
    void worker_loop(int thread) {
        std::uint64_t seen = 0;
        for (;;) {
            {
                std::unique_lock lock(mutex_);
                wake_.wait(lock, [&] { return stopping_ || round_ != seen; });
                if (stopping_) {
                    return;
                }
                seen = round_;
            }
            run_tasks(thread);
            const std::scoped_lock lock(mutex_);
            if (--busy_ == 0) {
                done_.notify_one();
            }
        }
    }

    std::vector<std::thread> threads_;
    std::mutex mutex_;
    std::condition_variable wake_, done_;
    const std::function<void(int, std::size_t)>* work_ = nullptr;
    std::size_t tasks_ = 0;
    std::atomic<std::size_t> next_{0};
    std::exception_ptr failure_;
    std::uint64_t round_ = 0;
    int busy_ = 0;
    bool stopping_ = false;
};

}  // namespace electionlab::check
